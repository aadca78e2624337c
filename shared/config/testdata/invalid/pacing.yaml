providers:
  a: {preset: coingecko-demo, auth: {type: none}, stretch_ttl: {auto: true}}
  b: {preset: coingecko-demo, auth: {type: none}, stretch_ttl: {auto: true, max_age: 30m, times: 3}}
  c: {preset: coingecko-demo, auth: {type: none}, stretch_ttl: {auto: true, max_age: 48h}}
  d: {preset: coingecko-demo, auth: {type: none}, stretch_ttl: {max_age: 30m}}
  e: {preset: alchemy-free, stretch_ttl: {auto: true, max_age: 30m}}
