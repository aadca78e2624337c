# Fake providers instead of the real ones, and secrets that everybody knows: to
# try it. docs/install/kubernetes.md says how to provide the images.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../../base, fakeprovider.yaml]
configMapGenerator:
  - name: api-proxy-config
    behavior: replace
    files: [config.yaml]
secretGenerator:
  - name: api-keys
    literals: [zerion=demo-zerion-key, coingecko=demo-coingecko-key, alchemy=demo-alchemy-key]
  - name: api-proxy-secrets
    literals: [nats-secret=demo-nats-secret, admin-token=demo-admin-token]
images:
  - {name: api-proxy/fakeprovider, newTag: 0.15.0}
patches:
  - target: {kind: NetworkPolicy, name: api-proxy}
    patch: |
      - op: add
        path: /spec/egress/-
        value:
          to: [{podSelector: {matchLabels: {app: fakeprovider}}}]
          ports: [{port: 9100, protocol: TCP}]
