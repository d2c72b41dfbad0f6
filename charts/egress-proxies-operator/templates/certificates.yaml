{{- /* Each entry is a Secret to generate, with the host name of a server's certificate or nothing for the CA. */ -}}
{{- $hosts := dict -}}
{{- if and (include "inspection.enabled" .) (not ((.Values.inspection).ca).existingSecret) -}}
{{- $_ := set $hosts (include "inspection.caSecret" .) "" -}}
{{- end -}}
{{- if and (include "gateway.apiSecret" .) (not (include "gateway.existingAPISecret" .)) -}}
{{- $_ := set $hosts (include "gateway.apiSecret" .) (printf "%s-discovery.%s.svc" (include "operator.prefix" .) .Release.Namespace) -}}
{{- end -}}
{{- range $name, $host := $hosts }}
{{- $there := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- if $there }}
{{- range $key := compact (list "tls.crt" "tls.key" (and $host "ca.crt")) }}
{{- if not (index (default dict $there.data) $key) }}
{{- fail (printf "the Secret %s/%s has no key %s: add it, or delete the Secret so that the chart generates one" $.Release.Namespace $name $key) }}
{{- end }}
{{- end }}
{{- else }}
{{- $pair := "" }}
{{- if $host }}
{{- $pair = genSelfSignedCertWithKey "egress-proxies API for gateways" nil (list $host) 3650 (genPrivateKey "ecdsa") }}
{{- else }}
{{- /* Clients look up issuers by name, so two CAs must not share it. */}}
{{- $pair = genCAWithKey (printf "egress-proxies inspection CA %s" (randAlphaNum 12)) 3650 (genPrivateKey "ecdsa") }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
  annotations:
    # A hook is not part of the release, so a rollback cannot restore a replaced key and an uninstall does not delete it.
    helm.sh/hook: pre-install,pre-upgrade
data:
  tls.crt: {{ $pair.Cert | b64enc }}
  tls.key: {{ $pair.Key | b64enc }}
  {{- if $host }}
  ca.crt: {{ $pair.Cert | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
