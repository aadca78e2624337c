# The key is in MORALIS_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  moralis:
    preset: moralis-free
