{{- /* "true" or empty. The key inspection can be null, which means its default. */ -}}
{{- define "inspection.enabled" -}}
{{- if (.Values.inspection).enabled }}true{{ end -}}
{{- end -}}

{{- define "inspection.caSecret" -}}
{{ ((.Values.inspection).ca).existingSecret | default (printf "%s-inspection-ca" (include "operator.prefix" .)) }}
{{- end -}}

{{- define "inspection.checks" -}}
{{- if include "inspection.enabled" . -}}
{{- if not (include "gateway.enabled" .) -}}
{{- fail "inspection.enabled: the gateway does the inspection; set gateway.enabled, too" -}}
{{- end -}}
{{- if and (hasPrefix "http:" (default "" .Values.gateway.api.url)) (not (get (default dict .Values.flags) "inspect-allow-http")) -}}
{{- fail "gateway.api.url: inspection needs HTTPS between gateway and operator; use an https URL, remove this value, or set flags.inspect-allow-http" -}}
{{- end -}}
{{- end -}}
{{- end -}}
