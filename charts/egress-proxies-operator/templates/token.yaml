{{- $names := list -}}
{{- if and .Values.discovery.requireAuth (not .Values.discovery.token.existingSecret) -}}
{{- $names = append $names (include "operator.tokenSecret" .) -}}
{{- end -}}
{{- if and (include "gateway.enabled" .) (not .Values.gateway.token.existingSecret) -}}
{{- $names = append $names (include "gateway.tokenSecret" .) -}}
{{- end -}}
{{- if and (.Values.teams).entries (not ((.Values.teams).key).existingSecret) -}}
{{- $names = append $names (include "teams.keySecret" .) -}}
{{- end -}}
{{- range $name := $names }}
{{- $there := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- if not $there }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
  annotations:
    # A hook is not part of the release, so a rollback cannot restore a revoked token and an uninstall does not delete it.
    helm.sh/hook: pre-install,pre-upgrade
data:
  token: {{ randAlphaNum 40 | b64enc }}
{{- else if not (index (default dict $there.data) "token") }}
{{- fail (printf "the Secret %s/%s has no key token: add it, or delete the Secret so that the chart generates one" $.Release.Namespace $name) }}
{{- end }}
{{- end }}
