{{- /* The name of the operator's ConfigMap with the teams file. */ -}}
{{- define "teams.name" -}}
{{ include "operator.prefix" . }}-teams
{{- end -}}

{{- define "teams.keySecret" -}}
{{ ((.Values.teams).key).existingSecret | default (include "teams.name" .) }}
{{- end -}}

{{- /* The teams file. With discovery.tls, the teams reach and verify the API as the gateway does. */ -}}
{{- define "teams.file" -}}
{{- $service := printf "%s-discovery.%s.svc:%d" (include "operator.prefix" .) .Release.Namespace (int .Values.discovery.service.port) -}}
{{- $file := dict "objectName" (include "operator.prefix" .) "api" (print "http://" $service) "teams" .Values.teams.entries -}}
{{- if .Values.discovery.tls.existingSecret -}}
{{- $_ := set $file "api" (.Values.gateway.api.url | default (print "https://" $service)) -}}
{{- with .Values.gateway.api.caKey -}}
{{- $_ := set $file "apiCAFile" (print "/etc/discovery-tls/" .) -}}
{{- end -}}
{{- end -}}
{{ toYaml $file }}
{{- end -}}

{{- /* A further item of a NetworkPolicy's from, or nothing. */ -}}
{{- define "teams.networkPeer" -}}
{{- with (.Values.teams).entries }}
    - namespaceSelector:
        matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
          {{- range . }}
          - {{ .namespace | quote }}
          {{- end }}
{{- end }}
{{- end -}}

{{- define "teams.checks" -}}
{{- if (.Values.teams).entries -}}
{{- if not (include "gateway.enabled" .) -}}
{{- fail "teams.entries: teams crawl through the gateway; set gateway.enabled, too" -}}
{{- end -}}
{{- if and .Values.discovery.token.existingSecret .Values.gateway.token.existingSecret (not (.Values.teams.key).existingSecret) -}}
{{- fail "teams.key.existingSecret: the values name both tokens, as for Argo CD or helm template, where a generated key would change every team's token at each sync; name a Secret for the key, too" -}}
{{- end -}}
{{- if has (include "teams.keySecret" .) (list (include "operator.tokenSecret" .) (include "gateway.tokenSecret" .)) -}}
{{- fail "teams.key.existingSecret: the key must differ from the API token and the gateway token; use a separate Secret" -}}
{{- end -}}
{{- include "teams.checkEntries" . -}}
{{- /* Without a cluster, as in helm template, lookup finds no kube-system. */ -}}
{{- if lookup "v1" "Namespace" "" "kube-system" -}}
{{- include "teams.checkCluster" . -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The pattern of an entry of noProxy. The operator also checks the groups of an IPv6 address. */ -}}
{{- define "teams.noProxyEntry" -}}
{{- $name := `(\*?\.)?([\w-]+\.)*[\w-]*[A-Za-z][\w-]*\.?` -}}
{{- $byte := `(25[0-5]|(2[0-4]|1\d|[1-9])?\d)` -}}
{{- $v4 := printf `(%s\.){3}%s` $byte $byte -}}
{{- $v6 := `([[:xdigit:]]{0,4}:){2,7}[[:xdigit:]]{0,4}` -}}
{{- printf `^((%s|%s|\[%s\])(:\d{1,5})?|%s/(3[0-2]|[12]?\d)|%s(/(12[0-8]|(1[01]|[1-9])?\d))?)$` $name $v4 $v6 $v4 $v6 -}}
{{- end -}}

{{- define "teams.checkEntries" -}}
{{- $names := list "default" -}}
{{- $namespaces := list -}}
{{- $watched := get (default dict .Values.flags) "namespace" -}}
{{- range $i, $team := .Values.teams.entries -}}
{{- $name := default $team.namespace $team.name -}}
{{- if eq $team.namespace $.Release.Namespace -}}
{{- fail (printf "teams.entries[%d].namespace: anyone who can create Pods in %s gains the operator's permissions; choose another namespace" $i $team.namespace) -}}
{{- end -}}
{{- if has $team.namespace $namespaces -}}
{{- fail (printf "teams.entries[%d].namespace: %s already has a team" $i $team.namespace) -}}
{{- end -}}
{{- if has $name $names -}}
{{- fail (printf "teams.entries[%d].name: %q is the name of another principal; set another name" $i $name) -}}
{{- end -}}
{{- if and $watched (not (has $watched (default (list $team.namespace) $team.namespaces))) -}}
{{- fail (printf "teams.entries[%d].namespaces: the operator watches only %s, so this team would have no proxy; list that namespace" $i $watched) -}}
{{- end -}}
{{- range $j, $entry := $team.noProxy -}}
{{- if regexMatch "^[*.]+$|/0$" $entry -}}
{{- fail (printf "teams.entries[%d].noProxy[%d]: %q would send everything past the gateway; remove it" $i $j $entry) -}}
{{- end -}}
{{- if not (regexMatch (include "teams.noProxyEntry" $) $entry) -}}
{{- fail (printf "teams.entries[%d].noProxy[%d]: %q must be one host name, address or range, such as .example.com or 10.0.0.0/8" $i $j $entry) -}}
{{- end -}}
{{- end -}}
{{- $names = append $names $name -}}
{{- $namespaces = append $namespaces $team.namespace -}}
{{- end -}}
{{- end -}}

{{- /* These checks fail a release before it has changed anything. The operator compares the names again. */ -}}
{{- define "teams.checkCluster" -}}
{{- $taken := list -}}
{{- with .Values.discovery.namedTokens.existingSecret -}}
{{- range (lookup "v1" "Secret" $.Release.Namespace . | dig "data" "tokens.yaml" "" | b64dec | fromYaml).tokens -}}
{{- if kindIs "map" . -}}
{{- $taken = append $taken .name -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $generations := dict -}}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace (include "teams.name" .) | dig "data" "teams.yaml" "" | fromYaml).teams -}}
{{- $_ := set $generations (printf "%s/%s" .namespace (default .namespace .name)) (default 1 .generation) -}}
{{- end -}}
{{- $pods := .Values.providers.kubernetes -}}
{{- range $i, $team := .Values.teams.entries -}}
{{- $name := default $team.namespace $team.name -}}
{{- if not (or (and $pods.createNamespaces (has $team.namespace $pods.namespaces)) (lookup "v1" "Namespace" "" $team.namespace)) -}}
{{- fail (printf "teams.entries[%d].namespace: the namespace %s does not exist; create it, or remove the entry" $i $team.namespace) -}}
{{- end -}}
{{- if has $name $taken -}}
{{- fail (printf "teams.entries[%d].name: %q is the name of a principal in the token file; set another name" $i $name) -}}
{{- end -}}
{{- $current := get $generations (printf "%s/%s" $team.namespace $name) | int64 -}}
{{- if lt (default 1 $team.generation | int64) $current -}}
{{- fail (printf "teams.entries[%d].generation: it is %d in the cluster, and a lower one would bring back a revoked token" $i $current) -}}
{{- end -}}
{{- end -}}
{{- end -}}
