# The key is in MORALIS_API_KEY. `dataplane --print-plans` shows the plan and its sources.
providers:
  moralis:
    preset: moralis-free
    plan: moralis
plans:
  moralis:
    extends: moralis-free # This plan has ended. Replace its limits with those of yours.
    windows:
      throughput: {limit: 4000}
      day: {limit: 40k}
