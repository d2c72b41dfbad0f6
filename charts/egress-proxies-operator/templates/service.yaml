apiVersion: v1
kind: Service
metadata:
  name: {{ include "operator.prefix" . }}-discovery
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  {{- with .Values.discovery.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne .Values.discovery.service.type "ClusterIP" }}
  type: {{ .Values.discovery.service.type }}
  {{- end }}
  # The leader alone grants leases, and alone carries this label.
  selector:
    crawl.example.com/leader: {{ include "operator.fullname" . | quote }}
  ports:
  - name: {{ .Values.discovery.tls.existingSecret | empty | ternary "http" "https" }}
    port: {{ .Values.discovery.service.port }}
    targetPort: discovery
  {{- if include "gateway.apiSecret" . }}
  - name: https-gateway
    port: {{ include "gateway.apiPort" . }}
    targetPort: gateway-api
  {{- end }}
