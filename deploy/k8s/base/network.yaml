# Who may talk to whom. Nothing reaches NATS but the nodes, and nothing the API
# but what is labelled api-proxy-admin: "true", and Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: api-proxy
spec:
  podSelector:
    matchLabels: {app: api-proxy}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 8080, protocol: TCP}]
  egress:
    - ports: # names, wherever they are looked up
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    - to:
        - podSelector:
            matchLabels: {app: control-plane}
      ports: [{port: 4222, protocol: TCP}]
    - to: # a collector of traces (OTLP over HTTP), in this namespace or in monitoring
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports: [{port: 4318, protocol: TCP}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: control-plane
spec:
  podSelector:
    matchLabels: {app: control-plane}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: api-proxy}
      ports: [{port: 4222, protocol: TCP}]
    - from:
        - podSelector:
            matchLabels: {api-proxy-admin: "true"}
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports: [{port: 8090, protocol: TCP}]
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    - to: # is a silent node's port closed? proof that it is dead
        - podSelector:
            matchLabels: {app: api-proxy}
      ports: [{port: 8080, protocol: TCP}]
---
# The way out, for both. ../egress.example.yaml opens other addresses and ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: outside
spec:
  podSelector:
    matchExpressions: [{key: app, operator: In, values: [api-proxy, control-plane]}]
  policyTypes: [Egress]
  egress:
    - to: # providers, webhooks and hosted collectors; not the metadata service, not this cluster
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 169.254.0.0/16]
        - ipBlock:
            cidr: ::/0
            except: ["fc00::/7", "fe80::/10"]
      ports: [{port: 443, protocol: TCP}]
    - to: # an egress proxy, in this cluster or outside
        - namespaceSelector: {}
        - ipBlock: {cidr: 0.0.0.0/0, except: [169.254.0.0/16]}
        - ipBlock: {cidr: "::/0", except: ["fe80::/10"]}
      ports: [{port: 3128, protocol: TCP}]
