# The key is in ANTHROPIC_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  anthropic:
    preset: anthropic
