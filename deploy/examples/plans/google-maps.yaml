# The key is in GOOGLE_MAPS_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  google-maps:
    preset: google-maps
