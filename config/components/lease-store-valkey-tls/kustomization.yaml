# Connects to Valkey over TLS and verifies it with your own CA. List it after lease-store-valkey.
# Requires the ConfigMap egress-proxies-valkey-ca with the key ca.crt. If it is missing, the Pod does not start.
# A server with a certificate from a public CA does not need this component, only a valkeys:// URL.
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
          containers:
          - name: operator
            env:
            - name: EPX_LEASE_STORE
              value: valkeys://valkey:6379
            - name: EPX_LEASE_STORE_CA_FILE
              value: /etc/valkey-ca/ca.crt
            volumeMounts:
            - name: valkey-ca
              mountPath: /etc/valkey-ca
              readOnly: true
          volumes:
          - name: valkey-ca
            configMap:
              name: egress-proxies-valkey-ca
              items: [{key: ca.crt, path: ca.crt}]
