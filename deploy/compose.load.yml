# For load tests in a project of their own, after compose.demo.yml; see
# docs/operate/load-tests.md. Whatever .env says, it has no plans, and shares neither NATS, Redis nor logs
# with the real stack.
x-no-plans: &no-plans
  ZERION_PLAN: ""
  COINGECKO_PLAN: ""
  ALCHEMY_PLAN: ""

services:
  init:
    volumes: ["./logs/load:/logs"]

  api-proxy:
    environment:
      <<: *no-plans
      APIPROXY_NATS_URL: nats://controllers:4222
      REDIS_ENABLED: "false"
    volumes: ["./logs/load:/logs"]

  control-plane:
    environment: *no-plans
    volumes: ["./logs/load/control-plane:/logs"]
