{{- if include "gateway.enabled" . -}}
{{- $service := .Values.gateway.service -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "gateway.metadata" . | nindent 2 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne $service.type "ClusterIP" }}
  type: {{ $service.type }}
  {{- end }}
  sessionAffinity: {{ .Values.gateway.sessionAffinity | default "ClientIP" }}
  selector:
    {{- include "gateway.selectorLabels" . | nindent 4 }}
  ports:
  - name: proxy
    port: {{ $service.port }}
    targetPort: proxy
  {{- if .Values.gateway.tls.existingSecret }}
  - name: proxy-tls
    port: 3129
    targetPort: proxy-tls
  {{- end }}
{{- end }}
