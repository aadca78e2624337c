# An example; better made by commands, so that no secret is in a file:
#   kubectl -n api-proxy create secret generic api-keys \
#     --from-literal=zerion=... --from-literal=coingecko=... --from-literal=alchemy=...
#   kubectl -n api-proxy create secret generic api-proxy-secrets \
#     --from-literal=nats-secret="$(openssl rand -hex 32)" --from-literal=admin-token="$(openssl rand -hex 32)" \
#     --from-literal=app-token="$(openssl rand -hex 32)"
apiVersion: v1
kind: Secret
metadata:
  name: api-keys
  namespace: api-proxy
type: Opaque
stringData:
  zerion: your_zerion_key
  coingecko: your_coingecko_key
  alchemy: your_alchemy_key
---
apiVersion: v1
kind: Secret
metadata:
  name: api-proxy-secrets
  namespace: api-proxy
type: Opaque
stringData:
  nats-secret: replace-with-random-text
  admin-token: replace-with-other-random-text
  app-token: replace-with-a-third-random-text
