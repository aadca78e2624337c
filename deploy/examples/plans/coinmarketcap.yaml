# The key is in COINMARKETCAP_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  coinmarketcap:
    preset: coinmarketcap-basic
