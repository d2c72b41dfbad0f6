{{- if and (include "gateway.enabled" .) .Values.monitoring.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- $labels := dict "labels" (default dict .Values.monitoring.podMonitor.labels) }}
  {{- mergeOverwrite (include "gateway.metadata" . | fromYaml) $labels | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "gateway.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    interval: {{ .Values.monitoring.podMonitor.interval }}
{{- end }}
