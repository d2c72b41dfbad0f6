{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  # Egress stays open: proxies, hypervisors and clouds may be anywhere. The port of the probes is named by no rule: a node
  # always reaches its own Pods. Policies add up, so admit any other client with a second policy.
  policyTypes: [Ingress]
  ingress:
  - from:
    - namespaceSelector:
        matchLabels:
          {{- .Values.networkPolicy.crawlers | default (dict "crawl.example.com/crawlers" "true") | toYaml | nindent 10 }}
    {{- include "teams.networkPeer" . }}
    ports:
    - {port: discovery, protocol: TCP}
  - from:
    - namespaceSelector:
        matchLabels:
          {{- .Values.networkPolicy.monitoring | default (dict "crawl.example.com/monitoring" "true") | toYaml | nindent 10 }}
    ports:
    - {port: metrics, protocol: TCP}
{{- end }}
