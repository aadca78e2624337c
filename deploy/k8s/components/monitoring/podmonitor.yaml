apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: api-proxy
  namespace: api-proxy
spec:
  jobLabel: app # The alerts and the dashboard expect the jobs api-proxy and control-plane.
  selector:
    matchExpressions: [{key: app, operator: In, values: [api-proxy, control-plane]}]
  podMetricsEndpoints:
    - {port: http, interval: 15s}
    - {port: api, interval: 15s}
