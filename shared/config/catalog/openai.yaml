presets:
  openai-tier-1:
    upstream: https://api.openai.com/v1
    max_wait: 5s
    auth: {type: header, header: Authorization, template: "Bearer {key}", value_env: OPENAI_API_KEY}
    timeout: {read: 5m}
    plan: openai-tier-1
    cache_mode: rfc9111 # callers poll objects that change
plans:
  # Source, read 2026-12-25: developers.openai.com/docs/guides/error-codes. Limits depend on the
  # model and were not confirmed: set those of your tier. Tokens are not counted.
  openai-tier-1:
    unit: requests
    windows:
      minute: {limit: 500, per: minute}
      day: {limit: 10k, per: day, warn: 80%}
    counters:
      - {window: minute, remaining: x-ratelimit-remaining-requests}
    signals:
      - {status: 429, json: {at: error.code, is: insufficient_quota}, means: spent, window: day, else: 1h} # until somebody pays
      - {status: 429, json: {at: error.type, is: insufficient_quota}, means: spent, window: day, else: 1h}
      - {status: 429, json: {at: error.message, has: Request too large}, means: not_in_plan}
      - {status: 429, json: {at: error.type, is: requests}, means: slow_down, window: minute, until: {header: retry-after}, else: 1s}
      - {status: 429, means: slow_down, window: minute, until: {header: x-ratelimit-reset-tokens, format: duration}, else: 1s}
      - {status: 401, json: {at: error.code, is: invalid_api_key}, means: bad_key} # not a missing scope or a foreign organization
