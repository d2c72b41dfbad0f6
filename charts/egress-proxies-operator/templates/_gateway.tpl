{{- /* "true" or empty. The key gateway can be null, which means its default. */ -}}
{{- define "gateway.enabled" -}}
{{- if (.Values.gateway).enabled }}true{{ end -}}
{{- end -}}

{{- define "gateway.name" -}}
{{ include "operator.prefix" . }}-gateway
{{- end -}}

{{- define "gateway.tokenSecret" -}}
{{ default (include "gateway.name" .) .Values.gateway.token.existingSecret }}
{{- end -}}

{{- /* The user's own Secret for the API's HTTPS port for gateways, or empty. */ -}}
{{- define "gateway.existingAPISecret" -}}
{{- $forInspection := and (include "inspection.enabled" .) ((.Values.inspection).gatewayAPI).existingSecret -}}
{{ or ((.Values.gateway).api).existingSecret $forInspection "" }}
{{- end -}}

{{- /*
The Secret of the API's HTTPS port for gateways. It is empty if they use no such port.
Values that name both tokens may be meant for helm template, where a generated certificate would change each time.
*/ -}}
{{- define "gateway.apiSecret" -}}
{{- if and (include "gateway.enabled" .) (not .Values.discovery.tls.existingSecret) (not .Values.gateway.api.url) -}}
{{- $namesBothTokens := and .Values.discovery.token.existingSecret .Values.gateway.token.existingSecret -}}
{{- if include "gateway.existingAPISecret" . -}}
{{ include "gateway.existingAPISecret" . }}
{{- else if or (include "inspection.enabled" .) (not $namesBothTokens) -}}
{{ include "operator.prefix" . }}-gateway-api-tls
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The number of that port on the API's Service. */ -}}
{{- define "gateway.apiPort" -}}
{{ eq (int .Values.discovery.service.port) 8091 | ternary 8092 8091 }}
{{- end -}}

{{- define "gateway.selectorLabels" -}}
app.kubernetes.io/name: egress-proxies-gateway
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "gateway.metadata" -}}
name: {{ include "gateway.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- merge (include "gateway.selectorLabels" . | fromYaml) (include "operator.labels" . | fromYaml) | toYaml | nindent 2 }}
{{- end -}}
