# Lets nodes and controllers reach one more address: a private upstream, webhook, collector or
# Redis, or an egress proxy that is not on port 3128. Policies add up, so this replaces nothing.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: more-egress
  namespace: api-proxy
spec:
  podSelector:
    matchExpressions: [{key: app, operator: In, values: [api-proxy, control-plane]}]
  policyTypes: [Egress]
  egress:
    - to: [{ipBlock: {cidr: 10.1.2.3/32}}]
      ports: [{port: 8080, protocol: TCP}]
