# Every field away from its default, in the notations that YAML offers.
revision: 17
rate_limit:
  global: {rate: "90/m", burst: 5e1, on_disconnect: open, hold: 1h30m}
  per_ip: {rate: 0.5, burst: 010, ipv6_prefix: 0x38, on_disconnect: closed, hold: 500ms}
  per_provider:
    basic: {rate: 100/h}
    header: {rate: 2.25}
    query: {rate: 1e3}
    path: {rate: 0}
    open: &same {rate: 1000/d, burst: 3}
circuit_breaker: {failure_threshold: 1, success_threshold: 9, timeout: 1500ms, half_open_requests: 1}
proxy:
  max_body_size: 1GiB
  cache_ttl: 1ms
  cache_max_body_size: 1000
  cache_size: 2GB
  shared_cache: redis
  shared_cache_size: 1MiB
  shared_cache_wait: 5ms
  serve_stale_when_limited: false
  trusted_proxies: [10.0.0.0/8, 192.0.2.7, "fd00::/8", "::ffff:192.0.2.0/120"]
  allowed_ips:
    - 203.0.113.9/24
server: {max_in_flight: 1, max_connections: 2, max_connections_per_ip: 3, header_timeout: 1s, body_timeout: 2s, idle_timeout: 3s, write_timeout: 24h}
tracing: {endpoint: "http://collector:4318", sample: 25%}
providers:
  basic:
    prefix: /b
    upstream: https://basic.example.org/
    auth: {type: basic, username_file: /run/secrets/user, password_env: BASIC_PASSWORD}
    timeout: {connect: 1s, send: 2s, read: 3s, total: 1m}
    retry: {times: 0, delay: 1ms}
    keepalive: {idle: 0, timeout: 30s}
    circuit_breaker: {failure_threshold: 7, timeout: 5s}
    cache_ttl: 5m
    cache_max_body_size: 1MiB
    cache_mode: off
  header:
    prefix: /b/nested/
    upstream: https://header.example.org:8443/base/path
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: HEADER_KEY}
    cache_mode: rfc9111
    circuit_breaker: {}
    request_fields: {drop: [x-team-*], pass: [traceparent, Tracestate]}
    response_fields: {pass: [x-ratelimit-*]}
    request_id_header: X-Request-ID
  query:
    cache_mode: default
    cache_key: {ignore: [x-per-request, x-team-*], add: [User-Agent]}
    upstream: http://127.0.0.1:9100
    auth: {type: query, param: api_key, value_file: /run/secrets/query}
  path:
    upstream: http://[fd12::1]:80/v1
    auth: {type: path, template: "/v2/{key}", value_env: PATH_KEY}
    protocol: jsonrpc
    jsonrpc: {cache_methods: [eth_chainId, own.method], latest_ttl: 1500ms, max_batch: 7}
  open:
    upstream: https://open.example.org
    auth: {type: none, pass_authorization: true}
