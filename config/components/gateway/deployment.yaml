apiVersion: apps/v1
kind: Deployment
metadata:
  name: egress-proxies-gateway
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-gateway
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: egress-proxies-gateway
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: egress-proxies-gateway
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop sleep and the drain, which lasts up to 180 seconds while requests are queued.
      terminationGracePeriodSeconds: 190
      nodeSelector:
        kubernetes.io/os: linux
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: egress-proxies-gateway
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: gateway
        image: egress-proxies-operator
        imagePullPolicy: IfNotPresent
        command: [/usr/local/bin/egress-gateway]
        args:
        # The components discovery-tls and gateway-api-tls replace the first argument.
        - --api=http://egress-proxies-discovery.$(POD_NAMESPACE).svc:8090
        - --metrics-listen=:9090
        - --drain-timeout=60s
        env:
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: GATEWAY_TOKEN
          valueFrom: {secretKeyRef: {name: egress-proxies-gateway, key: token}}
        - name: GOMEMLIMIT
          valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
        ports:
        - name: proxy
          containerPort: 3128
        - name: metrics
          containerPort: 9090
        livenessProbe:
          httpGet: {path: /healthz, port: metrics}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 5
          timeoutSeconds: 5
        lifecycle:
          # The gateway stops accepting connections on SIGTERM, so the Service must stop sending them first.
          preStop: {sleep: {seconds: 5}}
        resources:
          # This limit has room for 20,000 tunnels, or for about 8,000 inspected connections.
          requests: {cpu: 100m, memory: 64Mi}
          limits: {memory: 512Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
