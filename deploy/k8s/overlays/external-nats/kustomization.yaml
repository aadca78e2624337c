# With a NATS cluster of your own at nats.nats:4222 (JetStream on; the accounts, users
# and permissions of deploy/nats/users.conf: one account for all is not safe) in place
# of the one in the controller.
# JetStream needs a memory store and sync_interval: always; see docs/operate/high-availability.md.
# The URLs hold the passwords: Secret api-proxy-nats, keys node-url, controller-url.
# Nodes connect with TLS and need APIPROXY_NATS_TLS_CA, or APIPROXY_SECURE_LINK=false for a NATS without it.
# It has the load balancer of overlays/production; read the warning there.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../production]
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
                  - name: APIPROXY_NATS_URL
                    value: null
                    valueFrom:
                      secretKeyRef: {name: api-proxy-nats, key: node-url}
  - target: {kind: StatefulSet, name: control-plane}
    patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: control-plane
      spec:
        template:
          spec:
            containers:
              - name: controller
                env:
                  - name: APIPROXY_NATS_URL
                    valueFrom:
                      secretKeyRef: {name: api-proxy-nats, key: controller-url}
                  - name: APIPROXY_NATS_LISTEN
                    $patch: delete
  - target: {kind: NetworkPolicy, name: api-proxy|control-plane}
    patch: |
      - op: add
        path: /spec/egress/-
        value:
          to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: nats}}}]
          ports: [{port: 4222, protocol: TCP}]
