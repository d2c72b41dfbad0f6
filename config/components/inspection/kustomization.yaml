# Gives the operator a CA, so that the gateway can inspect HTTPS. List this component after gateway.
#
# Requires the Secret egress-proxies-inspection-ca with tls.crt and tls.key, and that of the component gateway-api-tls, which this one
# includes. Until they exist, no new Pod starts.
#
#   make inspection-secrets
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
- ../gateway-api-tls
patches:
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-operator
    spec:
      template:
        spec:
          securityContext:
            fsGroup: 65532 # lets only the operator read the keys
          containers:
          - name: operator
            volumeMounts:
            - {name: inspection-ca, mountPath: /etc/inspection-ca, readOnly: true}
          volumes:
          - name: inspection-ca
            secret: {secretName: egress-proxies-inspection-ca, defaultMode: 0440}
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --inspect-ca-cert-file=/etc/inspection-ca/tls.crt}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --inspect-ca-key-file=/etc/inspection-ca/tls.key}
