{{- /* Secrets that the operator reads from files. Those of providers may come later; the API's must be there. */ -}}
{{- define "operator.secretVolumes" -}}
{{- if .Values.providers.kvm.enabled }}
- {name: kvm-ssh, path: /etc/kvm-ssh, secret: {{ .Values.providers.kvm.existingSecret | quote }}, optional: true}
{{- end }}
{{- if .Values.providers.gcp.enabled }}
- {name: gcp-credentials, path: /etc/gcp, secret: {{ .Values.providers.gcp.existingSecret | quote }}, optional: true}
{{- end }}
{{- with .Values.discovery.tls.existingSecret }}
- {name: discovery-tls, path: /etc/discovery-tls, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- with .Values.discovery.namedTokens.existingSecret }}
- {name: tokens, path: /etc/discovery-tokens, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- with (include "leaseStore.values" . | fromYaml).passwordSecret }}
- {name: valkey, path: /etc/valkey, secret: {{ . | quote }}, optional: false}
{{- end }}
{{- end -}}
