{{- include "operator.checks" . -}}
{{- include "leaseStore.checks" . -}}
{{- include "inspection.checks" . -}}
{{- include "teams.checks" . -}}
{{- $teams := (.Values.teams).entries -}}
{{- $store := include "leaseStore.values" . | fromYaml -}}
{{- $file := eq $store.type "file" -}}
{{- $storeCA := or $store.caSecret $store.caConfigMap -}}
{{- $fullname := include "operator.fullname" . -}}
{{- $secrets := include "operator.secretVolumes" . | trim -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $fullname | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  strategy:
    {{- if $file }}
    # The file is locked, so the old Pod must stop before the new one starts.
    type: Recreate
    {{- else }}
    rollingUpdate:
      # The next one stands by before the leader goes, which hands over at once.
      maxSurge: 1
      maxUnavailable: 0
    {{- end }}
  template:
    metadata:
      labels:
        {{- include "operator.selectorLabels" . | nindent 8 }}
        {{- with include "operator.userLabels" (list . .Values.podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "operator.serviceAccount" . | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      # An orderly stop takes up to 25 s: passes, probes and requests in flight, and giving up the lease.
      terminationGracePeriodSeconds: 35
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      {{- else if gt (int .Values.replicas) 1 }}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            {{- include "operator.selectorLabels" . | nindent 12 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- with include "operator.user" . }}
        runAsUser: {{ . }}
        runAsGroup: {{ . }}
        {{- if or $secrets $file }}
        fsGroup: {{ . }} # so that only the operator can read the Secrets and write to the volume
        {{- end }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: {{ include "operator.image" . | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - --leader-elect
        {{- if .Values.discovery.requireAuth }}
        - --require-auth
        {{- end }}
        - --pod-name=$(POD_NAME)
        - --pod-namespace=$(POD_NAMESPACE)
        - --discovery-bind-address=:8090
        {{- if ne $fullname "egress-proxies-operator" }}
        # Two releases have two leaders, and each its own instances.
        - --leader-election-id={{ $fullname }}
        {{- end }}
        {{- if .Values.discovery.tls.existingSecret }}
        - --discovery-tls-cert-file=/etc/discovery-tls/tls.crt
        - --discovery-tls-key-file=/etc/discovery-tls/tls.key
        {{- end }}
        {{- if .Values.discovery.namedTokens.existingSecret }}
        - --token-file=/etc/discovery-tokens/tokens.yaml
        {{- end }}
        {{- if $teams }}
        - --teams-file=/etc/teams/teams.yaml
        {{- end }}
        {{- if and (include "gateway.enabled" .) (not (get (default dict .Values.flags) "gateway-url")) }}
        - --gateway-url=http://{{ include "gateway.name" . }}.$(POD_NAMESPACE).svc:{{ .Values.gateway.service.port }}
        {{- end }}
        {{- if include "inspection.enabled" . }}
        - --inspect-ca-cert-file=/etc/inspection-ca/tls.crt
        - --inspect-ca-key-file=/etc/inspection-ca/tls.key
        {{- end }}
        {{- if (default dict .Values.inspection).allowTenantTrust }}
        - --inspect-allow-tenant-trust
        {{- end }}
        {{- if include "gateway.apiSecret" . }}
        - --gateway-api-bind-address=:8091
        - --gateway-api-cert-dir=/etc/gateway-api-tls
        {{- end }}
        {{- with .Values.flags }}
        {{- include "operator.flags" . | trim | nindent 8 }}
        {{- end }}
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        {{- if .Values.discovery.requireAuth }}
        # Read once: another token takes a restart.
        - name: DISCOVERY_TOKEN
          valueFrom: {secretKeyRef: {name: {{ include "operator.tokenSecret" . | quote }}, key: token}}
        {{- end }}
        {{- if include "gateway.enabled" . }}
        - name: GATEWAY_TOKEN
          valueFrom: {secretKeyRef: {name: {{ include "gateway.tokenSecret" . | quote }}, key: token}}
        - name: GATEWAY_TOKEN_PREVIOUS
          valueFrom: {secretKeyRef: {name: {{ include "gateway.tokenSecret" . | quote }}, key: previous, optional: true}}
        {{- end }}
        {{- if $teams }}
        - name: TEAMS_KEY
          valueFrom: {secretKeyRef: {name: {{ include "teams.keySecret" . | quote }}, key: token}}
        {{- end }}
        {{- if ne $store.type "memory" }}
        - name: EPX_LEASE_STORE
          value: {{ $file | ternary "file:///var/lib/egress-proxies/leases.db" $store.url | quote }}
        {{- end }}
        {{- if $store.passwordSecret }}
        - name: EPX_LEASE_STORE_PASSWORD_FILE
          value: /etc/valkey/password
        {{- end }}
        {{- if $storeCA }}
        - name: EPX_LEASE_STORE_CA_FILE
          value: /etc/valkey-ca/ca.crt
        {{- end }}
        - name: GOMEMLIMIT
          value: {{ include "operator.goMemLimit" . }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: discovery
          containerPort: 8090
        - name: metrics
          containerPort: 8443
        - name: probes
          containerPort: 8081
        {{- if include "gateway.apiSecret" . }}
        - name: gateway-api
          containerPort: 8091
        {{- end }}
        livenessProbe:
          httpGet: {path: /healthz, port: probes}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: probes}
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          {{- toYaml .Values.resources | nindent 10 }}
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
        {{- if $teams }}
        - name: teams
          mountPath: /etc/teams
          readOnly: true
        {{- end }}
        {{- range include "operator.secretVolumes" . | fromYamlArray }}
        - name: {{ .name }}
          mountPath: {{ .path }}
          readOnly: true
        {{- end }}
        {{- if $file }}
        - name: leases
          mountPath: /var/lib/egress-proxies
        {{- end }}
        {{- if $storeCA }}
        - name: valkey-ca
          mountPath: /etc/valkey-ca
          readOnly: true
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
      - name: providers
        configMap: {name: {{ include "operator.prefix" . }}-providers}
      - name: tmp
        emptyDir: {sizeLimit: 64Mi} # on the node's disk: in memory it would count towards the memory limit
      {{- if $teams }}
      - name: teams
        configMap: {name: {{ include "teams.name" . }}}
      {{- end }}
      {{- range include "operator.secretVolumes" . | fromYamlArray }}
      - name: {{ .name }}
        secret:
          secretName: {{ .secret | quote }}
          {{- if .optional }}
          optional: true
          {{- end }}
          defaultMode: 0440
      {{- end }}
      {{- if $file }}
      - name: leases
        persistentVolumeClaim:
          claimName: {{ $store.existingClaim | default (printf "%s-leases" (include "operator.prefix" .)) | quote }}
      {{- end }}
      {{- if $storeCA }}
      - name: valkey-ca
        {{- if $store.caSecret }}
        secret:
          secretName: {{ $storeCA | quote }}
        {{- else }}
        configMap:
          name: {{ $storeCA | quote }}
        {{- end }}
          items: [{key: ca.crt, path: ca.crt}] # a Secret may also hold the server's private key
      {{- end }}
      {{- with .Values.extraVolumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
