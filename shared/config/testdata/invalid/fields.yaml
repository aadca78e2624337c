rate_limit: {global: {rate: 1}, per_ip: {rate: 1}, per_provider: {web: {rate: 1}, id: {rate: 1}, key: {rate: 1}}}
providers:
  web:
    upstream: https://example.org
    auth: {type: header, header: X-Key, value_env: KEY}
    request_fields: {drop: ["a b", x-ok, 7], pass: ["X-Ä", cookie, "", Host, keep-alive]}
    response_fields: [x]
    request_id_header: x-key
  id:
    upstream: https://example.org
    request_id_header: "X Request"
    response_fields: {pass: [":status"], add: []}
  key:
    upstream: https://example.org
    cache_mode: rfc9111
    cache_key: {ignore: ["a b", x-ok], add: [""], drop: [x]}
    request_id_header: [X-Request-ID]
