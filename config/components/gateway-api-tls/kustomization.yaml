# Lets the gateway reach the API on port 8091 over HTTPS, because it gets the proxies' passwords there. Port 8090 stays as it is.
# List this component after gateway. The component inspection includes it, and discovery-tls makes it unnecessary.
#
# Requires the Secret egress-proxies-gateway-api-tls with tls.crt, tls.key and ca.crt, for the name
# egress-proxies-discovery.egress-proxies-system.svc. Until it exists, no new Pod starts.
#
#   make gateway-api-secret
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
# The patches list the existing ports, so that those stay first. Unlike "op: add", they also work if this component is applied twice.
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
            fsGroup: 65532 # lets only the operator read the key
          containers:
          - name: operator
            ports:
            - containerPort: 8090
            - containerPort: 8443
            - containerPort: 8081
            - {name: gateway-api, containerPort: 8091}
            volumeMounts:
            - {name: gateway-api-tls, mountPath: /etc/gateway-api-tls, readOnly: true}
          volumes:
          - name: gateway-api-tls
            secret: {secretName: egress-proxies-gateway-api-tls, defaultMode: 0440}
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--gateway-api-bind-address=:8091"}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: --gateway-api-cert-dir=/etc/gateway-api-tls}
- target: {kind: Service, name: egress-proxies-discovery}
  patch: |-
    apiVersion: v1
    kind: Service
    metadata:
      name: egress-proxies-discovery
    spec:
      ports:
      - port: 8090
      - {name: https-gateway, port: 8091, targetPort: gateway-api}
# The next two patches set what the component discovery-tls also sets. Both work, and the one that is listed last applies.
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
              secretName: egress-proxies-gateway-api-tls
              items: [{key: ca.crt, path: ca.crt}] # not the API's private key
- target: {kind: Deployment, name: egress-proxies-gateway}
  patch: |-
    - op: replace
      path: /spec/template/spec/containers/0/args/0
      value: --api=https://egress-proxies-discovery.$(POD_NAMESPACE).svc:8091
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --api-ca-file=/etc/api-ca/ca.crt
