{{- if (.Values.teams).entries -}}
{{- $name := include "operator.prefix" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "teams.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
data:
  teams.yaml: |
    {{- include "teams.file" . | nindent 4 }}
{{- range $team := .Values.teams.entries }}
{{- range list "Secret" "ConfigMap" }}
---
# The operator fills this. It has no field data here, so that no upgrade or sync empties it.
apiVersion: v1
kind: {{ . }}
metadata:
  name: {{ $name | quote }}
  namespace: {{ $team.namespace | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
{{- end }}
{{- if include "rbac.create" $ }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "configmaps" "secrets") "resourceNames" (list $name) "verbs" (list "get" "patch") }}
---
# The permission to create a Secret would yield the token of every service account in the namespace.
{{ include "rbac.boundRole" (list $ (printf "%s-team" (include "operator.fullname" $)) $team.namespace (toYaml (list $rule))) }}
{{- end }}
{{- end }}
{{- end }}
