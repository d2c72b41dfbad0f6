{{- include "rbac.checks" . -}}
{{- if include "rbac.create" . -}}
{{- $fullname := include "operator.fullname" . -}}
{{- if (.Values.rbac).namespaced -}}
{{ include "rbac.namespacedRoles" . }}
{{- else -}}
{{- /* The operator lists and watches Secrets in all namespaces, and asks only for those with its labels; RBAC cannot grant by
label. Guard its namespace accordingly. */ -}}
{{ include "operator.role" (list . "ClusterRole" "files/role.yaml" $fullname) }}
{{- end }}
---
{{ include "operator.role" (list . "Role" "files/role.yaml" $fullname) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $fullname | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $fullname | quote }}
{{ include "operator.subjects" . }}
---
# The election lease and the label of the leader's Pod, in the operator's own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $fullname | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $fullname | quote }}
{{ include "operator.subjects" . }}
---
# This role permits scraping. Bind it to the service account of Prometheus. The operator asks the API server for each request.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.prefix" . }}-metrics-reader
  labels:
    {{- include "operator.labels" . | nindent 4 }}
rules:
- nonResourceURLs: [/metrics]
  verbs: [get]
{{- end }}
