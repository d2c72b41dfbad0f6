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
