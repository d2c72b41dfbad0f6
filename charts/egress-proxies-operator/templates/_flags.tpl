{{- /* Renders a map of flags as list items. Helm reads every number as a float, which would print as 1e+06. */ -}}
{{- define "operator.flags" -}}
{{- range $flag, $value := . }}
- {{ printf "--%s=%s" $flag (kindIs "float64" $value | ternary ($value | int64 | toString) ($value | toString)) | quote }}
{{- end }}
{{- end -}}
