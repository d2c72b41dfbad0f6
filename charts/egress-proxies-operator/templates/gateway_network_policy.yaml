{{- if and (include "gateway.enabled" .) .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gateway.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "gateway.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - from:
    - namespaceSelector:
        matchLabels:
          {{- .Values.networkPolicy.crawlers | default (dict "crawl.example.com/crawlers" "true") | toYaml | nindent 10 }}
    {{- include "teams.networkPeer" . }}
    ports:
    - {port: proxy, protocol: TCP}
    - {port: proxy-tls, protocol: TCP}
  - from:
    - namespaceSelector:
        matchLabels:
          {{- .Values.networkPolicy.monitoring | default (dict "crawl.example.com/monitoring" "true") | toYaml | nindent 10 }}
    ports:
    - {port: metrics, protocol: TCP}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.prefix" . }}-api-for-gateway
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - from:
    - podSelector:
        matchLabels:
          {{- include "gateway.selectorLabels" . | nindent 10 }}
    ports:
    - {port: discovery, protocol: TCP}
    - {port: gateway-api, protocol: TCP}
{{- end }}
