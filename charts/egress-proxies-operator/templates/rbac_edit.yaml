{{- $aggregate := (.Values.rbac).aggregateToEdit -}}
{{- if and (include "rbac.create" .) (or $aggregate (.Values.teams).entries) -}}
# For a team that runs its own proxies. Bind it in the team's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.prefix" . }}-edit
  labels:
    {{- include "operator.labelsWith" (list . (and $aggregate (dict "rbac.authorization.k8s.io/aggregate-to-edit" "true"))) | nindent 4 }}
rules:
- apiGroups: [crawl.example.com]
  resources: [proxies, proxypools, sites]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
- apiGroups: [crawl.example.com]
  resources: [proxypools/scale]
  verbs: [get, update, patch]
# Deleting a Budget would lift its limit.
- apiGroups: [crawl.example.com]
  resources: [budgets]
  verbs: [get, list, watch]
{{- end }}
