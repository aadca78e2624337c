# Scraping and alerts for the Prometheus Operator, whose resource types must be installed.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [podmonitor.yaml, rules.yaml]
