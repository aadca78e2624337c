# overlays/private in which only callers with a token can use the proxy.
# Use this from an overlay of your own, with your registry and plans; see docs/install/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../private]
components: [../../components/secure]
configMapGenerator:
  - name: api-proxy-config
    behavior: replace
    files: [config.yaml]
