# The settings of the predecessor's guide. Replace the figures with those of your lua/config.lua and
# conf/nginx.conf; docs/operate/migrate-from-openresty.md has the steps.
rate_limit:
  global: {rate: 1000, burst: 2000}
  per_provider:
    zerion: {rate: 300, burst: 500}
    coingecko: {rate: 300, burst: 500}
    alchemy: {rate: 400, burst: 800}
  per_ip: {rate: 100, burst: 200}

circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 30s, half_open_requests: 3}

proxy:
  max_body_size: 10MiB
  cache_ttl: 60s
  cache_max_body_size: 256KiB
  # The load balancer is in one of these networks, and reports the client's address.
  trusted_proxies: [127.0.0.0/8, 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, "::1/128", "fc00::/7"]
  allowed_ips: [] # The steps make a caller of the networks of "geo $allowed_ip".

server:
  max_connections: 32768 # worker_processes times worker_connections

# A preset has the host and the key's variable. The status lists each provider that has a key and no plan.
providers:
  zerion:
    preset: ${ZERION_PLAN:-zerion}
    timeout: {connect: 5s, send: 10s, read: 30s}
    retry: {times: 2, delay: 100ms}
    keepalive: {idle: 64, timeout: 120s}
    cache_max_body_size: 256KiB # Without this line, the preset's larger size applies.
  coingecko:
    preset: ${COINGECKO_PLAN:-coingecko}
    cache_max_body_size: 256KiB
  alchemy:
    preset: ${ALCHEMY_PLAN:-alchemy}
