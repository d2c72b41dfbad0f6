# Adds port 3129, where clients reach the gateway over TLS. Requires the component gateway before it, and the Secret
# egress-proxies-gateway-tls with tls.crt and tls.key. A new certificate is used without a restart.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-gateway
      namespace: egress-proxies-system
    spec:
      template:
        spec:
          securityContext:
            fsGroup: 65532 # lets the gateway read the key
          containers:
          - name: gateway
            volumeMounts:
            - {name: gateway-tls, mountPath: /etc/gateway-tls, readOnly: true}
          volumes:
          - name: gateway-tls
            secret:
              secretName: egress-proxies-gateway-tls
              defaultMode: 0440
- target: {kind: Deployment, name: egress-proxies-gateway}
  patch: |-
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-cert-file=/etc/gateway-tls/tls.crt}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-key-file=/etc/gateway-tls/tls.key}
    - {op: add, path: /spec/template/spec/containers/0/ports/-, value: {name: proxy-tls, containerPort: 3129}}
- target: {kind: Service, name: egress-proxies-gateway}
  patch: |-
    - {op: add, path: /spec/ports/-, value: {name: proxy-tls, port: 3129, targetPort: proxy-tls}}
