# The key is in OPENAI_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  openai:
    preset: openai-tier-1
