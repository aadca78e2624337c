# The key is in STRIPE_SECRET_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  stripe:
    preset: stripe-live
