# overlays/private with a load balancer. It needs callers' tokens, or a balancer that is known to be
# internal: some clouds ignore loadBalancerSourceRanges, and anyone could then spend your keys.
# Use this from an overlay of your own, with your registry and plans; see docs/install/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../private]
patches:
  - patch: |
      apiVersion: v1
      kind: Service
      metadata:
        name: api-proxy
      spec:
        type: LoadBalancer
        externalTrafficPolicy: Local
        loadBalancerSourceRanges: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]
