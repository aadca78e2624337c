# Everything that can be wrong with plans.
rate_limit: {global: {rate: 1}, per_ip: {rate: 1}}
plans:
  Bad Name: {windows: {w: {limit: 1, per: 1s}}}
  path: {windows: {w: {limit: 1, per: 1s}}}
  none: {}
  words: {unit: "a\nb", windows: {w: {limit: 1, per: 1s}}, signalls: []}
  windows:
    windows:
      cost: {limit: 1, per: day}
      no-limit: {per: day}
      no-per: {limit: 5}
      zero: {limit: 0, per: day}
      fine: {limit: 1.0001, per: day}
      huge: {limit: 1001G, per: day}
      million: {limit: 1m, per: day}
      number: {limit: "5", per: 10}
  shapes:
    windows:
      a: {limit: 5, per: fortnight}
      b: {limit: 5, per: 100ms}
      c: {limit: 5, per: 2m, shape: bucket}
      d: {limit: 5, per: month, shape: rolling}
      e: {limit: 5, per: 1500ms, shape: period}
      f: {limit: 5, per: 1s, shape: bucket, burst: 2}
      g: {limit: 5, per: 1s, shape: rolling, burst: 5}
      h: {limit: 5, per: 1s, shape: slding}
  times:
    windows:
      a: {limit: 5, per: 1s, at: "06:00"}
      b: {limit: 5, per: month, at: "06:00"}
      c: {limit: 5, per: day, at: monday}
      d: {limit: 5, per: day, at: "25:00"}
      e: {limit: 5, per: day, on_disconnect: open}
      f: {limit: 5, per: day, hold: 1m}
      g: {limit: 5, per: day, warn: 0.8}
      h: {limit: 5, per: day, warn: 101%}
  many: {windows: {a: &w {limit: 1, per: 1s}, b: *w, c: *w, d: *w, e: *w, f: *w, g: *w, h: *w, i: *w}}
  rules:
    windows: {throughput: {limit: 100, per: 10s}, month: {limit: 1k, per: month}}
    batch_extra: -1
    costs:
      - {rpc: a}
      - {rpc: b, cost: 0.0001}
      - {rpc: c, trouhgput: 5}
      - {rpc: c, cost: 101}
      - {path: nft, cost: 1}
      - {path: "/nft?a=b", cost: 1}
      - {header: "x y: z", cost: 1}
      - {rpc: 5, cost: 1}
      - {rpc: "*", path: "*", cost: 1}
      - {rpc: late, cost: 1}
    charge: {mnth: {only: [200]}, month: {}, throughput: {only: [200], except: [429]}}
    actual: {header: "", window: year}
    counters:
      - {window: month}
      - {window: moth, remaining: x y}
      - {window: month, reset: x-reset}
      - {window: month, reset: x-reset, format: unix}
    signals:
      - {means: spent}
      - {status: 429}
      - {status: 429, means: pause}
      - {status: 42, means: failure, window: month, else: 1s}
      - {json: {has: x}, text: {}, header: {at: "a b", is: []}, means: bad_key}
      - {json: {at: a..b, is: {}}, means: bad_key}
      - {status: 429, means: slow_down, window: moth, until: {}}
      - {status: 429, means: slow_down, until: {header: x-reset}}
      - {status: 429, means: slow_down, until: {header: x-reset, json: a, format: iso}, else: 25h}
  two: {windows: {day: {limit: 1, per: day}, month: {limit: 1, per: month}}, signals: [{status: 429, means: spent}]}
providers:
  x: {upstream: "https://example.org", plan: rulez}
