{{- $mine := and .Values.discovery.requireAuth (not .Values.discovery.token.existingSecret) -}}
{{- $name := include "operator.tokenSecret" . -}}
{{- $there := dict -}}
{{- if $mine -}}
{{- $there = lookup "v1" "Secret" .Release.Namespace $name -}}
{{- if $there -}}
{{- if not (index (default dict $there.data) "token") -}}
{{- fail (printf "the Secret %s/%s has no key token: add it, or delete the Secret and have one made" .Release.Namespace $name) -}}
{{- end -}}
{{- /* One that somebody else made is used, and left alone. */ -}}
{{- $owner := index (default dict $there.metadata.annotations) "meta.helm.sh/release-name" -}}
{{- if ne (default "" $owner) .Release.Name -}}
{{- $mine = false -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if $mine -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    # Crawlers have it: an upgrade keeps it, and so does whoever installs the release again.
    helm.sh/resource-policy: keep
data:
  token: {{ empty $there | ternary (randAlphaNum 40 | b64enc) (dig "data" "token" "" $there) }}
{{- end }}
