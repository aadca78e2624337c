# Use this from an overlay of your own, with your registry and plans; see docs/install/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../../base]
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
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: api-proxy
      spec:
        template:
          spec:
            affinity:
              podAntiAffinity:
                preferredDuringSchedulingIgnoredDuringExecution:
                  - weight: 100
                    podAffinityTerm:
                      topologyKey: topology.kubernetes.io/zone
                      labelSelector:
                        matchLabels: {app: api-proxy}
