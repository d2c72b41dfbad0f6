# Serves the lease API over HTTPS. Requires the Secret egress-proxies-discovery-tls with tls.crt and tls.key, for example from
# cert-manager. A new certificate is used without a restart. If the Secret is missing, the Pod does not start.
#
# The certificate must cover the name that crawlers use, normally egress-proxies-discovery.egress-proxies-system.svc.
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
