# The key is in GITHUB_TOKEN. `dataplane --print-plans` shows the plan and its sources.
providers:
  github:
    preset: github-token
