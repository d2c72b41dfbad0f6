# Adds the gateway, one proxy URL in front of all proxies. Requires the Secret egress-proxies-gateway with the key `token`. Until it
# exists, no new Pod of the gateway or the operator starts. List this component before discovery-tls, gateway-tls and inspection.
# Add gateway-api-tls after it, or the gateway gets the proxies' passwords over plain HTTP. Kustomize cannot generate that certificate.
#
#   make token-secret TOKEN_SECRET=egress-proxies-gateway
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- deployment.yaml
- service.yaml
- budget.yaml
patches:
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --gateway-url=http://egress-proxies-gateway.$(POD_NAMESPACE).svc:3128
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: GATEWAY_TOKEN
        valueFrom: {secretKeyRef: {name: egress-proxies-gateway, key: token}}
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: GATEWAY_TOKEN_PREVIOUS
        valueFrom: {secretKeyRef: {name: egress-proxies-gateway, key: previous, optional: true}}
