# Plans and accounts with every field, and a built-in plan, which is written out.
rate_limit: {global: {rate: 1}, per_ip: {rate: 1}}
plans:
  everything:
    unit: CU
    windows:
      throughput: {limit: 5k, per: 10s, on_disconnect: closed, shape: bucket}
      rolling: {limit: 500.5, per: 1m, shape: rolling, burst: 100, hold: 5m}
      minute: {limit: 0.6G, per: minute}
      day: {limit: 2000, per: day, at: "06:00", warn: 75%}
      week: {limit: 10000, per: week, at: sunday 18:30}
      month: {limit: "1.5M", per: month, warn: 80%}
    costs:
      - {rpc: eth_call, cost: 26}
      - {rpc: "eth_send*", header: "x-policy: a*", cost: 0.125, throughput: 250, month: 0}
      - {http_method: GET, path: /nft/*, query: "days=max", cost: 1e2}
      - {path: "*/free", minute: 0}
    batch_extra: 1
    charge: {month: {except: [429, -32600]}, day: {only: [200]}}
    actual: {header: x-credits-used, window: month}
    counters:
      - {window: day, limit: X-Limit, remaining: X-Left, reset: X-Reset, format: seconds}
    signals:
      - {status: 429, json: {at: status.error_code, is: 10006}, means: spent, window: month}
      - {json: {at: error.message, has: [Invalid key, App is inactive]}, means: bad_key}
      - {text: {matches: "max usage*"}, header: {at: x-kind, is: ["1", 1.50, true]}, means: spent, window: month}
      - {status: 429, means: slow_down, until: {header: Retry-After}, else: 1s}
      - {status: 403, means: slow_down, window: day, until: {json: reset_at, format: iso}}
accounts:
  shared:
    plan: alchemy-free
    renews: {day: 15, at: "06:30", zone: Europe/Berlin}
    keys: [{value_env: ALCHEMY_A}, {name: second, value_file: /run/secrets/b}]
    usage: {url: "https://admin.example.org/usage?kind=all", auth: {type: header, header: Authorization, value_env: ADMIN_KEY}, every: 5m, window: month, used: data.used, limit: data.limit, as_of: data.through}
providers:
  eth:
    upstream: https://eth.example.org
    auth: {type: path, template: "/v2/{key}"}
    protocol: jsonrpc
    jsonrpc: {cache_methods: []}
    accounts: {main: {use: shared}}
  polygon:
    upstream: https://polygon.example.org
    auth: {type: path, template: "/v2/{key}"}
    plan: everything
    pick: most_left
    order: [spare]
    accounts:
      main: {use: shared}
      own: {renews: {day: 31}, order: [b], keys: [{name: a, value_env: A_KEY}, {name: b, value_env: B_KEY}]}
      spare: {plan: etherscan-free, keys: [{value_env: SPARE}]}
  coins:
    upstream: https://coins.example.org
    auth: {type: basic}
    plan: everything
    accounts: {main: {keys: [{username_env: USER_NAME, password_env: PASSWORD}, {value_env: NAME_ALONE}], usage: {url: "https://coins.example.org/key", window: day, used: n}}}
  standby:
    upstream: https://main.example.org
    auth: {type: path, template: "/v2/{key}"}
    plan: everything
    accounts:
      main: {keys: [{value_env: MAIN}]}
      other: {upstream: "https://other.example.org/rpc/", auth: {type: header, header: x-token, value_env: OTHER}}
      third: {upstream: "https://third.example.org", auth: {type: query, param: key}, keys: [{value_env: THIRD_A}, {value_env: THIRD_B}]}
  simple:
    upstream: https://simple.example.org
    auth: {type: query, param: key, value_env: KEY}
    plan: everything
    stretch_ttl: {below: 20%, times: 3}
  open:
    upstream: https://open.example.org
    plan: everything
    accounts: {a: {}, b: {renews: {day: 2}}}
