rate_limit:
  global: &limit {rate: 5}
  per_ip: {<<: *limit, burst: 3}
