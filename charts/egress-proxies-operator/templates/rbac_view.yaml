{{- if (.Values.rbac).aggregateToView -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.prefix" . }}-view
  labels:
    {{- include "operator.labelsWith" (list . (dict "rbac.authorization.k8s.io/aggregate-to-view" "true")) | nindent 4 }}
rules:
- apiGroups: [crawl.example.com]
  resources: [budgets, providerhealths, proxies, proxypools, sites]
  verbs: [get, list, watch]
{{- end }}
