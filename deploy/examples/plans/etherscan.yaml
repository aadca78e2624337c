# The key is in ETHERSCAN_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  etherscan:
    preset: etherscan-free
