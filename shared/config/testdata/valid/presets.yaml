# The default document, written out: must equal Default().
rate_limit:
  global:       {rate: 1000, burst: 2000}
  per_ip:       {rate: 100, burst: 200, ipv6_prefix: 64}
  per_provider:
    zerion:     {rate: 300, burst: 500}
    coingecko:  {rate: 300, burst: 500}
    alchemy:    {rate: 400, burst: 800}
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 30s, half_open_requests: 3}
proxy: {max_body_size: 10MiB, cache_ttl: 60s, cache_max_body_size: 256KiB, cache_size: 64MiB, serve_stale_when_limited: true, trusted_proxies: [], allowed_ips: []}
server: {max_in_flight: 10000, max_connections: 20000, max_connections_per_ip: 0, header_timeout: 10s, body_timeout: 60s, idle_timeout: 75s, write_timeout: 60s}
providers:
  zerion:
    preset: zerion
    prefix: /zerion/
    upstream: https://api.zerion.io
    auth: {type: basic, username_env: ZERION_API_KEY}
    timeout: {connect: 5s, send: 10s, read: 30s}
    retry: {times: 2, delay: 100ms}
  coingecko:
    preset: coingecko
    prefix: /coingecko/
    upstream: https://pro-api.coingecko.com
    auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}
    timeout: {connect: 5s, send: 10s, read: 30s}
    retry: {times: 2, delay: 100ms}
  alchemy:
    preset: alchemy
    prefix: /alchemy/
    upstream: https://eth-mainnet.g.alchemy.com
    auth: {type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}
    timeout: {connect: 5s, send: 10s, read: 30s}
    retry: {times: 1, delay: 50ms}
    protocol: jsonrpc
