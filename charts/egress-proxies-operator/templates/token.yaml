{{- if and .Values.discovery.requireAuth (not .Values.discovery.token.existingSecret) -}}
{{- $name := include "operator.tokenSecret" . -}}
{{- $there := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- if not $there -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    # No part of the release, whose rollback would bring a revoked token back, and whose end would take it from crawlers.
    helm.sh/hook: pre-install,pre-upgrade
data:
  token: {{ randAlphaNum 40 | b64enc }}
{{- else if not (index (default dict $there.data) "token") -}}
{{- fail (printf "the Secret %s/%s has no key token: add it, or delete the Secret so that the chart generates one" .Release.Namespace $name) -}}
{{- end -}}
{{- end }}
