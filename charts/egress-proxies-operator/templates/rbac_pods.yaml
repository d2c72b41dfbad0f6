{{- if .Values.providers.kubernetes.enabled -}}
{{- $name := printf "%s-pods" (include "operator.fullname" .) -}}
{{- $namespaces := .Values.providers.kubernetes.namespaces -}}
{{- $create := include "rbac.create" . -}}
{{- if $create -}}
{{ include "operator.role" (list . "ClusterRole" "files/role-pods.yaml" $name) }}
{{- end }}
{{- range $namespaces }}
{{- if $.Values.providers.kubernetes.createNamespaces }}
---
# The Pods that the operator makes keep to this.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ . | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
  annotations:
    helm.sh/resource-policy: keep # with the Pods that are in it
{{- end }}
{{- if $create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ . | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
{{ include "operator.subjects" $ }}
{{- end }}
{{- end }}
{{- if and $create (not $namespaces) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
{{ include "operator.subjects" . }}
{{- end }}
{{- end }}
