apiVersion: apps/v1
kind: Deployment
metadata:
  name: fakeprovider
  labels: {app: fakeprovider}
spec:
  replicas: 1
  selector:
    matchLabels: {app: fakeprovider}
  template:
    metadata:
      labels: {app: fakeprovider}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: fakeprovider
          image: api-proxy/fakeprovider
          imagePullPolicy: IfNotPresent
          ports:
            - {name: http, containerPort: 9100}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          readinessProbe:
            httpGet: {path: /_control/stats, port: http}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
metadata:
  name: fakeprovider
spec:
  selector: {app: fakeprovider}
  ports:
    - {name: http, port: 9100, targetPort: http}
