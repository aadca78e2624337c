# API Proxy: nodes and one controller. Not applied by itself; see overlays/.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources:
  - namespace.yaml
  - node.yaml
  - controller.yaml
  - autoscaling.yaml
  - network.yaml
configMapGenerator:
  - name: api-proxy-config
    files: [config.yaml]
  - name: api-proxy-plans # Your overlay sets them. Without a plan, no quota is enforced.
    literals: [ZERION_PLAN=, COINGECKO_PLAN=, ALCHEMY_PLAN=]
labels:
  - pairs: {app.kubernetes.io/part-of: api-proxy}
images:
  - {name: api-proxy/dataplane, newTag: 0.15.0}
  - {name: api-proxy/controlplane, newTag: 0.15.0}
