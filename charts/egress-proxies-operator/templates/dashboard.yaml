{{- /* The files are what `make generate` copies from config/monitoring/dashboard. */ -}}
{{- if .Values.monitoring.dashboard.enabled }}
{{- range $name, $file := dict "dashboard" "egress-proxies.json" "overview" "egress-proxies-overview.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "operator.prefix" $ }}-{{ $name }}
  namespace: {{ default $.Release.Namespace $.Values.monitoring.dashboard.namespace | quote }}
  labels:
    {{- include "operator.labelsWith" (list $ $.Values.monitoring.dashboard.labels) | nindent 4 }}
data:
  {{ $file }}: {{ $.Files.Get (print "files/" $file) | toJson }}
{{- end }}
{{- end }}
