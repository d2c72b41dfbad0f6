{{- /* The file is what `make generate` copies from config/monitoring/dashboard. */ -}}
{{- if .Values.monitoring.dashboard.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "operator.prefix" . }}-dashboard
  namespace: {{ default .Release.Namespace .Values.monitoring.dashboard.namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- toYaml .Values.monitoring.dashboard.labels | nindent 4 }}
data:
  egress-proxies.json: {{ .Files.Get "files/egress-proxies.json" | toJson }}
{{- end }}
