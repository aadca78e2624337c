# What Prometheus asks, in compose. In Kubernetes the pods carry annotations
# instead (docs/operations.md).
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  # Every address of a name is a node or a controller, so scaling needs no change here.
  - job_name: api-proxy
    dns_sd_configs:
      - names: [api-proxy]
        type: A
        port: 8080
        refresh_interval: 5s
  - job_name: control-plane
    dns_sd_configs:
      - names: [controllers]
        type: A
        port: 8090
        refresh_interval: 5s
