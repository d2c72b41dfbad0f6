{{- /* The files are what `make generate` copies from config/components/monitoring. */ -}}
{{- if .Values.monitoring.rules.enabled }}
{{- range $path, $_ := .Files.Glob "files/rules/*.yaml" }}
{{- $rule := $.Files.Get $path | fromYaml }}
{{- $_ := set $rule.metadata "name" ($rule.metadata.name | replace "egress-proxies" (include "operator.prefix" $)) }}
{{- $_ := set $rule.metadata "namespace" $.Release.Namespace }}
{{- $_ := set $rule.metadata "labels" (merge (include "operator.ownLabels" $ | fromYaml) $.Values.monitoring.rules.labels (default dict $.Values.commonLabels)) }}
---
{{ toYaml $rule }}
{{- end }}
{{- end }}
