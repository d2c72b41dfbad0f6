{{- define "operator.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{ .Release.Name }}
{{- else -}}
{{ printf "%s-%s" .Release.Name $name }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* What the other objects' names begin with: egress-proxies-discovery belongs to egress-proxies-operator. */ -}}
{{- define "operator.prefix" -}}
{{ include "operator.fullname" . | trimSuffix "-operator" }}
{{- end -}}

{{- define "operator.selectorLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "operator.ownLabels" -}}
{{ include "operator.selectorLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | trunc 63 | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 }}
{{- end -}}

{{- define "operator.labels" -}}
{{ include "operator.labelsWith" (list . dict) }}
{{- end -}}

{{- /* The labels of an object that also has label values of its own. Takes (list . labels). */ -}}
{{- define "operator.labelsWith" -}}
{{ include "operator.ownLabels" (first .) }}
{{- with include "operator.userLabels" . }}
{{ . }}
{{- end }}
{{- end -}}

{{- /* commonLabels, overridden by more specific labels, or nothing. Takes (list . labels). */ -}}
{{- define "operator.userLabels" -}}
{{- with mergeOverwrite (dict) (default dict (first .).Values.commonLabels) (default dict (last .)) -}}
{{ toYaml . }}
{{- end -}}
{{- end -}}

{{- define "operator.serviceAccount" -}}
{{ default (include "operator.fullname" .) .Values.serviceAccount.existingName }}
{{- end -}}

{{- /* The user ID, or nothing if the cluster assigns it. A null means the default, which Helm does not restore. */ -}}
{{- define "operator.user" -}}
{{- if not .Values.omitUserIDs }}{{ .Values.runAsUser | default 65532 | int64 }}{{ end -}}
{{- end -}}

{{- define "operator.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}
{{- end -}}

{{- define "operator.tokenSecret" -}}
{{ default (printf "%s-discovery" (include "operator.prefix" .)) .Values.discovery.token.existingSecret }}
{{- end -}}

{{- /* The MiB of a whole number of Mi or Gi. */ -}}
{{- define "operator.mebibytes" -}}
{{ mul (regexFind "^[0-9]+" . | atoi) (hasSuffix "Gi" . | ternary 1024 1) }}
{{- end -}}

{{- /* 92 % of the memory limit, rounded, as Go writes it. The schema lets in no other units. */ -}}
{{- define "operator.goMemLimit" -}}
{{- if .Values.goMemLimit -}}
{{ .Values.goMemLimit }}
{{- else -}}
{{ div (mul (include "operator.mebibytes" .Values.resources.limits.memory | int) 92 | add 50) 100 }}MiB
{{- end -}}
{{- end -}}
