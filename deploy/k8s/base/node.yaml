# The nodes. How many, the autoscaler alone decides: with replicas here each apply
# would reset what it chose.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: api-proxy
  labels: {app: api-proxy}
spec:
  selector:
    matchLabels: {app: api-proxy}
  # The new one first, then drain an old one: no request is lost.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels: {app: api-proxy}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # --drain-delay, --drain-timeout and some.
      terminationGracePeriodSeconds: 50
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: api-proxy}
      containers:
        - name: node
          image: api-proxy/dataplane
          imagePullPolicy: IfNotPresent
          ports:
            - {name: http, containerPort: 8080}
          envFrom: # keys of further providers, callers' tokens, proxy credentials
            - configMapRef: {name: api-proxy-plans}
            - secretRef: {name: api-proxy-node-env, optional: true}
          env:
            - name: APIPROXY_CONFIG
              value: /etc/api-proxy/config.yaml
            - name: APIPROXY_NATS_URL
              value: nats://control-plane-nats:4222
            - name: APIPROXY_NATS_SECRET_FILE
              value: /secrets/nats-secret
            - name: APIPROXY_LOG_DIR
              value: "-" # to standard output
            # The endpoints of the Service follow a pod's end with a delay; until
            # then the port stays open and every answer asks the client to leave.
            - name: APIPROXY_DRAIN_DELAY
              value: 10s
            - name: APIPROXY_DRAIN_TIMEOUT
              value: 30s
            - name: ZERION_API_KEY
              valueFrom:
                secretKeyRef: {name: api-keys, key: zerion, optional: true}
            - name: COINGECKO_API_KEY
              valueFrom:
                secretKeyRef: {name: api-keys, key: coingecko, optional: true}
            - name: ALCHEMY_API_KEY
              valueFrom:
                secretKeyRef: {name: api-keys, key: alchemy, optional: true}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {cpu: "1", memory: 1Gi}
          startupProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 1
            failureThreshold: 30
          # At server.max_connections /health returns 503, which must not end a busy pod.
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          lifecycle:
            # Before SIGTERM: what has this pod in its list still sends requests.
            preStop:
              sleep: {seconds: 3}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/api-proxy, readOnly: true}
            - {name: nats-secret, mountPath: /secrets, readOnly: true}
            - {name: files, mountPath: /files, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: files # certificates and other files that settings name
          secret: {secretName: api-proxy-node-files, optional: true, defaultMode: 0440}
        - name: config
          configMap: {name: api-proxy-config}
        - name: nats-secret
          secret:
            secretName: api-proxy-secrets
            defaultMode: 0440
            items: [{key: nats-secret, path: nats-secret}]
        - name: data # of this pod: its identity, and its share of the limits over a restart
          emptyDir: {sizeLimit: 64Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: api-proxy
  labels: {app: api-proxy}
spec:
  selector: {app: api-proxy}
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: http-alt, port: 8080, targetPort: http}
  # Exact per_ip limits: sessionAffinity: ClientIP sends a client to one node.
  # externalTrafficPolicy: Local (overlays/production) keeps the client's address.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: api-proxy
spec:
  minAvailable: 2
  selector:
    matchLabels: {app: api-proxy}
