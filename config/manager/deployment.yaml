apiVersion: apps/v1
kind: Deployment
metadata:
  name: egress-proxies-operator
  labels: &labels
    app.kubernetes.io/name: egress-proxies-operator
spec:
  # More replicas stand by: one of them leads within the 15 s of the election lease.
  replicas: 1
  selector:
    matchLabels: *labels
  strategy:
    rollingUpdate:
      # The next one stands by before the leader goes, which hands over at once.
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels: *labels
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: egress-proxies-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      # An orderly stop takes up to 25 s: passes, probes and requests in flight, and giving up the lease.
      terminationGracePeriodSeconds: 35
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: egress-proxies-operator
        imagePullPolicy: IfNotPresent # also where the image was loaded into the nodes
        args:
        - --leader-elect
        - --require-auth
        - --pod-name=$(POD_NAME)
        - --pod-namespace=$(POD_NAMESPACE)
        - --discovery-bind-address=:8090
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        # The token of crawlers. There is no default: without the Secret the Pod does not start.
        - name: DISCOVERY_TOKEN
          valueFrom: {secretKeyRef: {name: egress-proxies-discovery, key: token}}
        # 92 % of the memory limit: the collector works harder before the kernel kills. The rest is for what Go does not
        # count, such as the program itself.
        - name: GOMEMLIMIT
          value: 118MiB
        ports:
        - name: discovery
          containerPort: 8090
        - name: metrics
          containerPort: 8443
        - name: probes
          containerPort: 8081
        livenessProbe:
          httpGet: {path: /healthz, port: probes}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: probes}
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          # No limit for CPU: a throttled prober would take proxies for slow.
          requests: {cpu: 50m, memory: 128Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: providers
          mountPath: /etc/proxy-operator
          readOnly: true
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: providers
        configMap: {name: egress-proxies-providers}
      - name: tmp
        emptyDir: {sizeLimit: 64Mi} # on the node's disk: in memory it would count towards the limit above
