{{- /* What a schema cannot say: values that do not fit together. Every message names the value to change. */ -}}
{{- define "operator.checks" -}}
{{- $fullname := include "operator.fullname" . -}}
{{- if gt (len $fullname) 46 -}}
{{- fail (printf "the name %q of the objects is %d characters long, at most 46 leave room for what is appended: choose a shorter release name, or set fullnameOverride" $fullname (len $fullname)) -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $fullname) -}}
{{- fail (printf "the name %q of the objects is none that a Service may have: choose a release name that begins with a letter and has no dots, or set fullnameOverride" $fullname) -}}
{{- end -}}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "crawl.example.com/leader" -}}
{{- if hasKey (default dict $.Values.podLabels) . -}}
{{- fail (printf "podLabels: %s is what the Deployment or the Service selects by" .) -}}
{{- end -}}
{{- end -}}
{{- $seen := dict -}}
{{- range $i, $entry := .Values.providers.entries -}}
{{- if hasKey $seen $entry.name -}}
{{- fail (printf "providers.entries[%d]: the name %q is taken by another entry" $i $entry.name) -}}
{{- end -}}
{{- $_ := set $seen $entry.name true -}}
{{- if not (hasKey $entry $entry.type) -}}
{{- fail (printf "providers.entries[%d] (%s): type %s needs the block %q" $i $entry.name $entry.type $entry.type) -}}
{{- end -}}
{{- range $other := list "gcp" "kubernetes" "kvm" -}}
{{- if and (ne $other $entry.type) (hasKey $entry $other) -}}
{{- fail (printf "providers.entries[%d] (%s): the block %q does not belong to type %s" $i $entry.name $other $entry.type) -}}
{{- end -}}
{{- end -}}
{{- $block := index $entry $entry.type -}}
{{- if and (eq $entry.type "kubernetes") (not $block.kubeconfig) (not $.Values.providers.kubernetes.enabled) -}}
{{- fail (printf "providers.entries[%d] (%s) makes Pods in this cluster: set providers.kubernetes.enabled, which grants the rights" $i $entry.name) -}}
{{- end -}}
{{- end -}}
{{- with .Values.providers.kubernetes -}}
{{- if and .createNamespaces (not .namespaces) -}}
{{- fail "providers.kubernetes.createNamespaces: providers.kubernetes.namespaces names none" -}}
{{- end -}}
{{- if and (not .enabled) .namespaces -}}
{{- fail "providers.kubernetes.namespaces: set providers.kubernetes.enabled, too" -}}
{{- end -}}
{{- end -}}
{{- if and (not .Values.discovery.requireAuth) .Values.discovery.token.existingSecret -}}
{{- fail "discovery.token.existingSecret: discovery.requireAuth is off, which opens the API to whoever reaches it" -}}
{{- end -}}
{{- if and (not .Values.discovery.requireAuth) .Values.discovery.namedTokens.existingSecret -}}
{{- fail "discovery.namedTokens.existingSecret: discovery.requireAuth is off, which opens the API to whoever reaches it" -}}
{{- end -}}
{{- with (default dict .Values.resources.requests).memory -}}
{{- $limit := $.Values.resources.limits.memory -}}
{{- if and (regexMatch "^[0-9]+[MG]i$" .) (gt (include "operator.mebibytes" . | int) (include "operator.mebibytes" $limit | int)) -}}
{{- fail (printf "resources.requests.memory: %s is more than resources.limits.memory, %s" . $limit) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.podDisruptionBudget.enabled (int .Values.replicas) (gt (int .Values.podDisruptionBudget.maxUnavailable) (int .Values.replicas)) -}}
{{- fail (printf "podDisruptionBudget.maxUnavailable: %d, but there are %d replicas" (int .Values.podDisruptionBudget.maxUnavailable) (int .Values.replicas)) -}}
{{- end -}}
{{- end -}}
