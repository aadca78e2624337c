apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: api-proxy
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: api-proxy}
  minReplicas: 3
  maxReplicas: 10
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 70}
    # A full cache counts as load, and is never given back. Scale on memory only if
    # proxy.cache_size is below half of the memory that node.yaml requests.
    # - type: Resource
    #   resource:
    #     name: memory
    #     target: {type: Utilization, averageUtilization: 80}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 300
      policies: [{type: Pods, value: 1, periodSeconds: 60}]
