# Three controllers on three machines, each with its NATS server: any of them may be lost.
# The Secret api-proxy-secrets needs a third key, cluster-secret. From one controller to
# three: apply this, then kubectl -n api-proxy delete pod control-plane-0, once: Kubernetes
# waits for the new pods before it replaces that one, and they wait for it.
# It has the load balancer of overlays/production; read the warning there.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: api-proxy
resources: [../production, disruption.yaml]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: control-plane
      spec:
        replicas: 3
        template:
          spec:
            affinity:
              podAntiAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  - topologyKey: kubernetes.io/hostname
                    labelSelector:
                      matchLabels: {app: control-plane}
            containers:
              - name: controller
                ports:
                  - {name: routes, containerPort: 6222}
                env:
                  - name: APIPROXY_CLUSTER_PEERS
                    value: control-plane-0.controllers:6222,control-plane-1.controllers:6222,control-plane-2.controllers:6222
                  - name: APIPROXY_CLUSTER_SECRET_FILE
                    value: /secrets/cluster-secret
  - target: {kind: NetworkPolicy, name: control-plane}
    patch: |
      - op: add
        path: /spec/ingress/-
        value:
          from: [{podSelector: {matchLabels: {app: control-plane}}}]
          ports: [{port: 6222, protocol: TCP}, {port: 8090, protocol: TCP}]
      - op: add
        path: /spec/egress/-
        value:
          to: [{podSelector: {matchLabels: {app: control-plane}}}]
          ports: [{port: 6222, protocol: TCP}, {port: 8090, protocol: TCP}]
