{{- $store := include "leaseStore.values" . | fromYaml -}}
{{- if and (eq $store.type "file") (not $store.existingClaim) -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "operator.prefix" . }}-leases
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    # The volume has the usage and the spending. A later release of the same name takes the claim over.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $store.storageClassName }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ $store.size }}
{{- end }}
