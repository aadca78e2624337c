# The key is in QUICKNODE_TOKEN. `dataplane --print-plans` shows the plan and its sources.
providers:
  quicknode:
    preset: quicknode
    upstream: https://your-endpoint.quiknode.pro
