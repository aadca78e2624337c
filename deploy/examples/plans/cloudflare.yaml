# The key is in CLOUDFLARE_API_TOKEN. `dataplane --print-plans` shows the plan and its sources.
providers:
  cloudflare:
    preset: cloudflare-api
