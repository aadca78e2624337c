# The key is in INFURA_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  infura:
    preset: infura-core
