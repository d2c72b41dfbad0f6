{{- if .Values.monitoring.podMonitor.enabled -}}
{{- $name := printf "%s-metrics" (include "operator.prefix" .) -}}
# Who scrapes: an account that may do nothing but get /metrics, with a token that Prometheus reads from a Secret. A PodMonitor
# cannot name the token of Prometheus' own account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}
{{- if include "rbac.create" . }}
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
  name: {{ $name }}-reader
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
{{- end }}
---
# Every replica, not only the leader that the Service leads to: who leads is one of the things to know.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labelsWith" (list . .Values.monitoring.podMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    {{- if ne (toString (get (default dict .Values.flags) "metrics-secure")) "false" }}
    # The operator asks the API server whether who scrapes may get /metrics. Its certificate signs itself, unless
    # flags.metrics-cert-dir has another.
    scheme: https
    authorization:
      credentials: {name: {{ $name }}, key: token}
    tlsConfig:
      insecureSkipVerify: true
    {{- end }}
    interval: {{ .Values.monitoring.podMonitor.interval }}
    # The label namespace of a series about a Proxy is the Proxy's, not the Pod's.
    honorLabels: true
{{- end }}
