{{- /* Secrets that the operator reads from files. Those of providers may come later; the API's must be there. */ -}}
{{- define "operator.secretVolumes" -}}
{{- if .Values.providers.kvm.enabled }}
- {name: kvm-ssh, path: /etc/kvm-ssh, secret: {{ .Values.providers.kvm.existingSecret | quote }}, optional: true}
{{- end }}
{{- range $type := list "gcp" "aws" "digitalocean" "hetzner" }}
{{- $values := index $.Values.providers $type | default dict }}
{{- if $values.enabled }}
- {name: {{ $type }}-credentials, path: /etc/{{ $type }}, secret: {{ $values.existingSecret | quote }}, optional: true}
{{- end }}
{{- end }}
{{- with .Values.discovery.tls.existingSecret }}
- {name: discovery-tls, path: /etc/discovery-tls, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- if include "inspection.enabled" . }}
- {name: inspection-ca, path: /etc/inspection-ca, secret: {{ include "inspection.caSecret" . | quote }}, optional: false}
{{- end }}
{{- with include "gateway.apiSecret" . }}
- {name: gateway-api-tls, path: /etc/gateway-api-tls, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- with .Values.discovery.namedTokens.existingSecret }}
- {name: tokens, path: /etc/discovery-tokens, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- with (include "leaseStore.values" . | fromYaml).passwordSecret }}
- {name: valkey, path: /etc/valkey, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- end -}}
