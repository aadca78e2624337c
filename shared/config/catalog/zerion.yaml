presets:
  zerion:
    upstream: https://api.zerion.io
    auth: {type: basic, username_env: ZERION_API_KEY}
    cache_ignore: [set-cookie]
    links: [links.self, links.next, links.prev]
    signals:
      - {status: 503, header: {at: retry-after, matches: "*"}, means: pending} # a new wallet is being prepared
  zerion-developer: {preset: zerion, plan: zerion-developer, max_wait: 5s}
plans:
  # Source, read 2026-12-25: developers.zerion.io/error-handling, which does not list the 503.
  # Limits and headers are from "Rate Limits" as of 2026-11-28. Some free keys have lower
  # limits; those in the headers then apply.
  zerion-developer:
    unit: requests
    windows:
      second: {limit: 10, per: 1s, shape: rolling}
      day: {limit: 2000, per: day}
      month: {limit: 60k, per: month, warn: 80%}
    counters: # seconds from now; day or month may be absent
      - {window: second, limit: RateLimit-Org-Second-Limit, remaining: RateLimit-Org-Second-Remaining, reset: RateLimit-Org-Second-Reset, format: seconds}
      - {window: day, limit: RateLimit-Org-Day-Limit, remaining: RateLimit-Org-Day-Remaining, reset: RateLimit-Org-Day-Reset, format: seconds}
      - {window: month, limit: RateLimit-Org-Month-Limit, remaining: RateLimit-Org-Month-Remaining, reset: RateLimit-Org-Month-Reset, format: seconds}
    signals:
      # The same answer for all windows: the counters say which one is spent.
      - {status: 429, means: slow_down, window: second, until: {header: retry-after}, else: 1s}
      - {status: 401, means: bad_key} # what the status means, RFC 9110 section 15.5.2
      - {status: 202, means: pending} # still being put together
      - {status: 503, header: {at: retry-after, matches: "*"}, means: pending} # a new wallet is being prepared
