{{- if not .Values.serviceAccount.existingName -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
# The operator's Pod asks for its token; no other that runs under this account should get one by default.
automountServiceAccountToken: false
{{- end }}
