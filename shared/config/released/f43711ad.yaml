# The presets of release f43711ad, which did not record them. Never change this file.
presets:
  alchemy:
    upstream: https://eth-mainnet.g.alchemy.com
    auth: {type: path, template: "/v2/{key}", key_after: [/nft/v3, /nft/v2], value_env: ALCHEMY_API_KEY}
    protocol: jsonrpc
    retry: {times: 1, delay: 50ms}
  alchemy-free: {preset: alchemy, plan: alchemy-free, max_wait: 5s, jsonrpc: {chain: evm}, websocket: {}}
  anthropic-tier-1:
    upstream: https://api.anthropic.com
    max_wait: 5s
    auth: {type: header, header: x-api-key, value_env: ANTHROPIC_API_KEY}
    timeout: {read: 5m}
    plan: anthropic-tier-1
    cache_mode: rfc9111
  anthropic: {preset: anthropic-tier-1, plan: anthropic}
  cloudflare-api:
    upstream: https://api.cloudflare.com/client/v4
    max_wait: 5s
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: CLOUDFLARE_API_TOKEN}
    plan: cloudflare-api
    cache_mode: rfc9111
  coingecko:
    upstream: https://pro-api.coingecko.com
    auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}
    cache_ignore: [must-revalidate, set-cookie]
    signals:
      - status: 400
        json: {at: status.error_code, is: [10010, 10011]}
        means: not_in_plan
        hint: &host "the key is for CoinGecko's other host: set COINGECKO_PLAN (the provider's preset) to coingecko-demo for a Demo key, or to coingecko-pro for a paid one"
      - {status: 400, json: {at: error_code, is: [10010, 10011]}, means: not_in_plan, hint: *host}
      - {status: 400, json: {at: error.status.error_code, is: [10010, 10011]}, means: not_in_plan, hint: *host}
  coingecko-pro:
    preset: coingecko
    plan: coingecko-pro
    max_wait: 5s
    websocket: {max_connections: 10, upstream: "wss://stream.coingecko.com", auth: {type: query, param: x_cg_pro_api_key}}
  coingecko-demo:
    preset: coingecko
    upstream: https://api.coingecko.com
    max_wait: 5s
    auth: {header: x-cg-demo-api-key}
    plan: coingecko-demo
  coinmarketcap-basic:
    upstream: https://pro-api.coinmarketcap.com
    max_wait: 5s
    auth: {type: header, header: X-CMC_PRO_API_KEY, value_env: COINMARKETCAP_API_KEY}
    plan: coinmarketcap-basic
  etherscan-free:
    upstream: https://api.etherscan.io/v2/api
    max_wait: 5s
    auth: {type: query, param: apikey, value_env: ETHERSCAN_API_KEY}
    cache_bypass: [tag=pending, tag=latest, action=eth_blockNumber, action=eth_gasPrice, "action=eth_getTransaction*", action=eth_sendRawTransaction, "action=check*", module=transaction, module=getapilimit]
    plan: etherscan-free
  gemini:
    upstream: https://generativelanguage.googleapis.com
    max_wait: 5s
    auth: {type: header, header: x-goog-api-key, value_env: GEMINI_API_KEY}
    timeout: {read: 5m}
    plan: gemini
    cache_mode: rfc9111
  github-token:
    upstream: https://api.github.com
    max_wait: 5s
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: GITHUB_TOKEN}
    plan: github-token
  google-maps:
    upstream: https://maps.googleapis.com/maps/api
    max_wait: 5s
    auth: {type: query, param: key, value_env: GOOGLE_MAPS_API_KEY}
    plan: google-maps
  helius-free:
    upstream: https://mainnet.helius-rpc.com
    max_wait: 5s
    protocol: jsonrpc
    auth: {type: query, param: api-key, value_env: HELIUS_API_KEY}
    plan: helius-free
  infura-core:
    upstream: https://mainnet.infura.io
    max_wait: 5s
    protocol: jsonrpc
    jsonrpc: {chain: evm}
    auth: {type: path, template: "/v3/{key}", value_env: INFURA_API_KEY}
    plan: infura-core
    websocket: {auth: {type: path, template: "/ws/v3/{key}"}}
  moralis-free:
    upstream: https://deep-index.moralis.io/api/v2.2
    max_wait: 5s
    auth: {type: header, header: X-API-Key, value_env: MORALIS_API_KEY}
    plan: moralis-free
  openai-tier-1:
    upstream: https://api.openai.com/v1
    max_wait: 5s
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: OPENAI_API_KEY}
    timeout: {read: 5m}
    plan: openai-tier-1
    cache_mode: rfc9111
  openai: {preset: openai-tier-1, plan: openai}
  quicknode:
    upstream: https://your-endpoint.quiknode.pro
    max_wait: 5s
    protocol: jsonrpc
    jsonrpc: {chain: evm}
    auth: {type: path, template: "/{key}", value_env: QUICKNODE_TOKEN}
    plan: quicknode
  stripe-live:
    upstream: https://api.stripe.com
    max_wait: 5s
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: STRIPE_SECRET_KEY}
    plan: stripe-live
    cache_mode: rfc9111
  zerion:
    upstream: https://api.zerion.io
    auth: {type: basic, username_env: ZERION_API_KEY}
    cache_ignore: [set-cookie]
    links: [links.self, links.next, links.prev]
    signals:
      - {status: 503, header: {at: retry-after, matches: "*"}, means: pending}
  zerion-developer: {preset: zerion, plan: zerion-developer, max_wait: 5s}
