{{- if include "gateway.enabled" . -}}
{{- $gateway := .Values.gateway -}}
{{- $apiTLS := .Values.discovery.tls.existingSecret -}}
{{- $apiPort := int .Values.discovery.service.port -}}
{{- $ca := and $apiTLS $gateway.api.caKey -}}
{{- with include "gateway.apiSecret" . -}}
{{- $apiTLS = . -}}
{{- $apiPort = include "gateway.apiPort" $ | int -}}
{{- $ca = "ca.crt" -}}
{{- end -}}
{{- $siteCA := and (include "inspection.enabled" .) ((.Values.inspection).siteCA).existingConfigMap -}}
{{- $tls := $gateway.tls.existingSecret -}}
{{- $api := printf "%s://%s-discovery.$(POD_NAMESPACE).svc:%d" (empty $apiTLS | ternary "http" "https") (include "operator.prefix" .) $apiPort -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "gateway.metadata" . | nindent 2 }}
spec:
  {{- if not $gateway.autoscaled }}
  replicas: {{ $gateway.replicas }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "gateway.selectorLabels" . | nindent 6 }}
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        {{- include "gateway.selectorLabels" . | nindent 8 }}
        {{- with include "operator.userLabels" (list . .Values.podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      {{- with $gateway.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop sleep and the drain, which lasts up to 180 seconds while requests are queued.
      terminationGracePeriodSeconds: {{ add (max (int $gateway.drainSeconds) 180) 10 }}
      {{- $nodes := dict "nodeSelector" (default .Values.nodeSelector $gateway.nodeSelector) }}
      {{- range $key, $value := merge $nodes (pick .Values "imagePullSecrets" "tolerations" "priorityClassName") (pick $gateway "affinity") }}
      {{- if $value }}
      {{- dict $key $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            {{- include "gateway.selectorLabels" . | nindent 12 }}
      securityContext:
        runAsNonRoot: true
        {{- with include "operator.user" . }}
        runAsUser: {{ . }}
        runAsGroup: {{ . }}
        {{- if $tls }}
        fsGroup: {{ . }} # lets the gateway read the key
        {{- end }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: gateway
        image: {{ include "operator.image" . | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/usr/local/bin/egress-gateway]
        args:
        - {{ printf "--api=%s" (default $api $gateway.api.url) | quote }}
        - --metrics-listen=:9090
        - --drain-timeout={{ int $gateway.drainSeconds }}s
        {{- if $ca }}
        - --api-ca-file=/etc/api-ca/ca.crt
        {{- end }}
        {{- if $tls }}
        - --tls-cert-file=/etc/gateway-tls/tls.crt
        - --tls-key-file=/etc/gateway-tls/tls.key
        {{- end }}
        {{- if $siteCA }}
        - --site-ca-file=/etc/site-ca/ca.crt
        {{- end }}
        {{- with $gateway.flags }}
        {{- include "operator.flags" . | trim | nindent 8 }}
        {{- end }}
        env:
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: GATEWAY_TOKEN
          valueFrom: {secretKeyRef: {name: {{ include "gateway.tokenSecret" . | quote }}, key: token}}
        - name: GOMEMLIMIT
          valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
        {{- with $gateway.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: proxy
          containerPort: 3128
        - name: metrics
          containerPort: 9090
        {{- if $tls }}
        - name: proxy-tls
          containerPort: 3129
        {{- end }}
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
          {{- toYaml $gateway.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
      {{- if or $ca $tls $siteCA }}
        volumeMounts:
        {{- if $ca }}
        - {name: api-ca, mountPath: /etc/api-ca, readOnly: true}
        {{- end }}
        {{- if $tls }}
        - {name: gateway-tls, mountPath: /etc/gateway-tls, readOnly: true}
        {{- end }}
        {{- if $siteCA }}
        - {name: site-ca, mountPath: /etc/site-ca, readOnly: true}
        {{- end }}
      volumes:
      {{- if $siteCA }}
      - name: site-ca
        configMap: {name: {{ $siteCA | quote }}}
      {{- end }}
      {{- if $ca }}
      - name: api-ca
        secret:
          secretName: {{ $apiTLS | quote }}
          items: [{key: {{ $ca | quote }}, path: ca.crt}] # not the API's private key
      {{- end }}
      {{- if $tls }}
      - name: gateway-tls
        secret:
          secretName: {{ $tls | quote }}
          defaultMode: 0440
      {{- end }}
      {{- end }}
{{- end }}
