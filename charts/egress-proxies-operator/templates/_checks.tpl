{{- /* What a schema cannot say: values that do not fit together. Every message names the value to change. */ -}}
{{- define "operator.checks" -}}
{{- $fullname := include "operator.fullname" . -}}
{{- if gt (len $fullname) 46 -}}
{{- fail (printf "the object name %q has %d characters, but the limit is 46: choose a shorter release name, or set fullnameOverride" $fullname (len $fullname)) -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $fullname) -}}
{{- fail (printf "the object name %q is not a valid Service name: choose a release name that begins with a letter and has no dots, or set fullnameOverride" $fullname) -}}
{{- end -}}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "crawl.example.com/leader" -}}
{{- if hasKey (default dict $.Values.podLabels) . -}}
{{- fail (printf "podLabels: %s is reserved for the Deployment and Service selectors; remove it" .) -}}
{{- end -}}
{{- end -}}
{{- range $key, $_ := .Values.commonLabels -}}
{{- if or (hasKey (include "operator.ownLabels" $ | fromYaml) $key) (eq $key "crawl.example.com/leader") (hasPrefix "pod-security.kubernetes.io/" $key) -}}
{{- fail (printf "commonLabels: %s is reserved for the chart and the operator; remove it" $key) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.serviceAccount.existingName .Values.serviceAccount.annotations -}}
{{- fail "serviceAccount.annotations: the chart does not change the account in serviceAccount.existingName; annotate it yourself and remove this value" -}}
{{- end -}}
{{- $seen := dict -}}
{{- range $i, $entry := .Values.providers.entries -}}
{{- if hasKey $seen $entry.name -}}
{{- fail (printf "providers.entries[%d]: the name %q is already used by another provider" $i $entry.name) -}}
{{- end -}}
{{- $_ := set $seen $entry.name true -}}
{{- if not (hasKey $entry $entry.type) -}}
{{- fail (printf "providers.entries[%d] (%s): type %s needs the block %q" $i $entry.name $entry.type $entry.type) -}}
{{- end -}}
{{- range $other := list "aws" "digitalocean" "gcp" "hetzner" "kubernetes" "kvm" -}}
{{- if and (ne $other $entry.type) (hasKey $entry $other) -}}
{{- fail (printf "providers.entries[%d] (%s): the block %q does not belong to type %s" $i $entry.name $other $entry.type) -}}
{{- end -}}
{{- end -}}
{{- $block := index $entry $entry.type -}}
{{- if and (eq $entry.type "kubernetes") (not $block.kubeconfig) (not $.Values.providers.kubernetes.enabled) (include "rbac.create" $) -}}
{{- fail (printf "providers.entries[%d] (%s) creates Pods in this cluster: set providers.kubernetes.enabled to grant the permissions" $i $entry.name) -}}
{{- end -}}
{{- end -}}
{{- with .Values.providers.kubernetes -}}
{{- if and .createNamespaces (not .namespaces) -}}
{{- fail "providers.kubernetes.createNamespaces: providers.kubernetes.namespaces is empty; list the namespaces to create" -}}
{{- end -}}
{{- if and (not .enabled) .namespaces -}}
{{- fail "providers.kubernetes.namespaces: set providers.kubernetes.enabled, too" -}}
{{- end -}}
{{- end -}}
{{- if and (not .Values.discovery.requireAuth) .Values.discovery.token.existingSecret -}}
{{- fail "discovery.token.existingSecret: discovery.requireAuth is off, so the API would be open to everyone; enable it or remove this value" -}}
{{- end -}}
{{- if and (not .Values.discovery.requireAuth) .Values.discovery.namedTokens.existingSecret -}}
{{- fail "discovery.namedTokens.existingSecret: discovery.requireAuth is off, so the API would be open to everyone; enable it or remove this value" -}}
{{- end -}}
{{- if include "gateway.enabled" . -}}
{{- if not .Values.discovery.requireAuth -}}
{{- fail "gateway.enabled: discovery.requireAuth is off, but gateway passwords are derived from API tokens; enable it or disable the gateway" -}}
{{- end -}}
{{- if eq (include "gateway.tokenSecret" .) (include "operator.tokenSecret" .) -}}
{{- fail "gateway.token.existingSecret: the gateway token must differ from the API token; use a separate Secret" -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "GATEWAY_TOKEN" -}}
{{- fail "extraEnv: the chart sets GATEWAY_TOKEN when gateway.enabled is true; use gateway.token.existingSecret instead" -}}
{{- end -}}
{{- end -}}
{{- range .Values.gateway.extraEnv -}}
{{- if eq .name "GATEWAY_TOKEN" -}}
{{- fail "gateway.extraEnv: the chart sets GATEWAY_TOKEN; use gateway.token.existingSecret instead" -}}
{{- end -}}
{{- end -}}
{{- if and .Values.gateway.tls.existingSecret (eq (int .Values.gateway.service.port) 3129) -}}
{{- fail "gateway.service.port: 3129 is the port of the TLS listener; choose another port" -}}
{{- end -}}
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
