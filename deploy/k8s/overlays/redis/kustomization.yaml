# The nodes' shared cache in a Redis of its own in place of NATS. The password is in the
# Secret api-proxy-redis, key password.
# It has the load balancer of overlays/production; read the warning there.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../production, redis.yaml]
patches:
  - target: {kind: Deployment, name: api-proxy}
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: api-proxy
      spec:
        template:
          spec:
            containers:
              - name: node
                env:
                  - {name: REDIS_ENABLED, value: "true"}
                  - {name: REDIS_HOST, value: redis}
                  - name: REDIS_PASSWORD
                    valueFrom:
                      secretKeyRef: {name: api-proxy-redis, key: password}
  - target: {kind: NetworkPolicy, name: api-proxy}
    patch: |
      - op: add
        path: /spec/egress/-
        value:
          to: [{podSelector: {matchLabels: {app: redis}}}]
          ports: [{port: 6379, protocol: TCP}]
