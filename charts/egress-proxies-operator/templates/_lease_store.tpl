{{- /* The values of leaseStore as YAML. A null means the default, but Helm drops the key, so the defaults are repeated here. */ -}}
{{- define "leaseStore.values" -}}
{{- $store := .Values.leaseStore -}}
type: {{ ($store).type | default "memory" }}
existingClaim: {{ (($store).file).existingClaim | default "" | quote }}
size: {{ (($store).file).size | default "1Gi" }}
storageClassName: {{ (($store).file).storageClassName | default "" | quote }}
url: {{ (($store).valkey).url | default "" | quote }}
passwordSecret: {{ ((($store).valkey).password).existingSecret | default "" | quote }}
caSecret: {{ ((($store).valkey).ca).existingSecret | default "" | quote }}
caConfigMap: {{ ((($store).valkey).ca).existingConfigMap | default "" | quote }}
{{- end -}}

{{- /* No message repeats the URL, which may contain a password by mistake. For the same reason, the schema has no pattern for it. */ -}}
{{- define "leaseStore.checks" -}}
{{- $store := include "leaseStore.values" . | fromYaml -}}
{{- if and (eq $store.type "file") (gt (int .Values.replicas) 1) -}}
{{- fail (printf "leaseStore.type: file allows one replica, but replicas is %d; use valkey or set replicas to 1" (int .Values.replicas)) -}}
{{- end -}}
{{- if and (ne $store.type "file") (or $store.existingClaim $store.storageClassName) -}}
{{- fail "leaseStore.file: set leaseStore.type to file, or remove these values" -}}
{{- end -}}
{{- if ne $store.type "valkey" -}}
{{- if or $store.url $store.passwordSecret $store.caSecret $store.caConfigMap -}}
{{- fail "leaseStore.valkey: set leaseStore.type to valkey, or remove these values" -}}
{{- end -}}
{{- else if not (regexMatch "^(valkey|redis)s?://[^ ]+$" $store.url) -}}
{{- fail "leaseStore.valkey.url: must be valkey://host:port, or valkeys://host:port for TLS" -}}
{{- else if regexMatch "://.*:.*@" $store.url -}}
{{- fail "leaseStore.valkey.url: must not contain a password; use leaseStore.valkey.password.existingSecret" -}}
{{- else if and $store.caSecret $store.caConfigMap -}}
{{- fail "leaseStore.valkey.ca: set only one of existingSecret and existingConfigMap" -}}
{{- else if and (or $store.caSecret $store.caConfigMap) (not (regexMatch "^(valkey|redis)s:" $store.url)) -}}
{{- fail "leaseStore.valkey.ca: leaseStore.valkey.url does not use TLS; begin it with valkeys://" -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "EPX_LEASE_STORE" -}}
{{- fail "extraEnv: the chart sets EPX_LEASE_STORE; use leaseStore instead" -}}
{{- end -}}
{{- end -}}
{{- end -}}
