# The operator follows the file while it runs: another configuration restarts nothing, and no lease is lost.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "operator.prefix" . }}-providers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
data:
  providers.yaml: |
    {{- dict "providers" .Values.providers.entries | toYaml | nindent 4 }}
