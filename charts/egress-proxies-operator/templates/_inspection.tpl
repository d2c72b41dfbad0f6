{{- /* "true" or empty. The key inspection can be null, which means its default. */ -}}
{{- define "inspection.enabled" -}}
{{- if (.Values.inspection).enabled }}true{{ end -}}
{{- end -}}

{{- define "inspection.caSecret" -}}
{{ ((.Values.inspection).ca).existingSecret | default (printf "%s-inspection-ca" (include "operator.prefix" .)) }}
{{- end -}}

{{- /* The Secret of the API's HTTPS port for gateways. It is empty if they need no such port. */ -}}
{{- define "inspection.gatewayAPISecret" -}}
{{- if and (include "inspection.enabled" .) (not .Values.discovery.tls.existingSecret) (not ((.Values.gateway).api).url) -}}
{{ ((.Values.inspection).gatewayAPI).existingSecret | default (printf "%s-gateway-api-tls" (include "operator.prefix" .)) }}
{{- end -}}
{{- end -}}

{{- define "inspection.checks" -}}
{{- if include "inspection.enabled" . -}}
{{- if not (include "gateway.enabled" .) -}}
{{- fail "inspection.enabled: the gateway does the inspection; set gateway.enabled, too" -}}
{{- end -}}
{{- if and (hasPrefix "http:" (default "" .Values.gateway.api.url)) (not (get (default dict .Values.flags) "inspect-allow-http")) -}}
{{- fail "gateway.api.url: inspection needs HTTPS between gateway and operator; use an https URL, remove this value, or set flags.inspect-allow-http" -}}
{{- end -}}
{{- if and (include "inspection.gatewayAPISecret" .) (eq (int .Values.discovery.service.port) 8091) -}}
{{- fail "discovery.service.port: 8091 is the API's HTTPS port for gateways; choose another port" -}}
{{- end -}}
{{- end -}}
{{- end -}}
