# A port of their own for /status and /metrics, and the token of the first caller. The Secret
# api-proxy-secrets needs the key app-token. The switches keep a rollback to 0.13.0 protected.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: api-proxy}
    patch: |
      - op: replace # The PodMonitor scrapes the ports http and api.
        path: /spec/template/spec/containers/0/ports
        value: [{name: proxy, containerPort: 8080}, {name: api, containerPort: 8081}]
      - {op: replace, path: /spec/template/spec/containers/0/startupProbe/httpGet/port, value: proxy}
      - {op: replace, path: /spec/template/spec/containers/0/livenessProbe/tcpSocket/port, value: proxy}
      - {op: replace, path: /spec/template/spec/containers/0/readinessProbe/httpGet/port, value: proxy}
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: api-proxy
      spec:
        template:
          metadata:
            annotations: {prometheus.io/port: "8081"}
          spec:
            containers:
              - name: node
                env:
                  - {name: APIPROXY_SECURE_LINK, value: "true"}
                  - {name: APIPROXY_BIND_KEYS, value: "true"}
                  - {name: APIPROXY_REFUSE_WEB_PAGES, value: "true"}
                  - {name: APIPROXY_ADMIN_LISTEN, value: "0.0.0.0:8081"}
            volumes:
              - name: nats-secret
                secret:
                  items: [{key: nats-secret, path: nats-secret}, {key: app-token, path: app-token}]
  - patch: |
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
                  - {name: APIPROXY_SECURE_LINK, value: "true"}
                  - {name: APIPROXY_SECURE_ROUTES, value: "true"}
                  - {name: APIPROXY_BIND_KEYS, value: "true"}
                  - {name: APIPROXY_REFUSE_WEB_PAGES, value: "true"}
  - target: {kind: Service, name: api-proxy}
    patch: |
      - {op: replace, path: /spec/ports/0/targetPort, value: proxy}
      - {op: replace, path: /spec/ports/1/targetPort, value: proxy}
  - target: {kind: NetworkPolicy, name: api-proxy}
    patch: |
      - op: add
        path: /spec/ingress/-
        value:
          from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
          ports: [{port: 8081, protocol: TCP}]
