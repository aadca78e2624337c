# The key is in HELIUS_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  helius:
    preset: helius-free
