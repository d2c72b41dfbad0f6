# Serves the lease API over HTTPS. Requires the Secret egress-proxies-discovery-tls with tls.crt and tls.key, for example from
# cert-manager. A new certificate is used without a restart. If the Secret is missing, the Pod does not start.
#
# The certificate must cover the name that crawlers use, normally egress-proxies-discovery.egress-proxies-system.svc.
# The gateway uses that name, and needs the CA certificate under the key ca.crt. List the component gateway before this one.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-operator
    spec:
      template:
        spec:
          securityContext:
            fsGroup: 65532 # so that the operator may read the key, and nobody else
          containers:
          - name: operator
            volumeMounts:
            - name: discovery-tls
              mountPath: /etc/discovery-tls
              readOnly: true
          volumes:
          - name: discovery-tls
            secret:
              secretName: egress-proxies-discovery-tls
              defaultMode: 0440
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --discovery-tls-cert-file=/etc/discovery-tls/tls.crt
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --discovery-tls-key-file=/etc/discovery-tls/tls.key
- patch: |-
    apiVersion: v1
    kind: Service
    metadata:
      name: egress-proxies-discovery
    spec:
      ports:
      - port: 8090
        name: https
# These two patches match nothing without the component gateway.
- target: {kind: Deployment, name: egress-proxies-gateway}
  patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-gateway
    spec:
      template:
        spec:
          containers:
          - name: gateway
            volumeMounts:
            - {name: api-ca, mountPath: /etc/api-ca, readOnly: true}
          volumes:
          - name: api-ca
            secret:
              secretName: egress-proxies-discovery-tls
              items: [{key: ca.crt, path: ca.crt}] # not the API's private key
- target: {kind: Deployment, name: egress-proxies-gateway}
  patch: |-
    - op: replace
      path: /spec/template/spec/containers/0/args/0
      value: --api=https://egress-proxies-discovery.$(POD_NAMESPACE).svc:8090
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --api-ca-file=/etc/api-ca/ca.crt
