# Adds per-crawler tokens (docs/reference/api.md#tokens). Requires the Secret egress-proxies-tokens with the key tokens.yaml.
# Changes are reloaded without a restart. If the Secret is missing, the Pod does not start.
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
            fsGroup: 65532 # so that the operator may read the tokens, and nobody else
          containers:
          - name: operator
            volumeMounts:
            - name: tokens
              mountPath: /etc/discovery-tokens
              readOnly: true
          volumes:
          - name: tokens
            secret:
              secretName: egress-proxies-tokens
              defaultMode: 0440
- target: {kind: Deployment, name: egress-proxies-operator}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --token-file=/etc/discovery-tokens/tokens.yaml
