# Keeps leases, sessions and cooldowns in an existing Valkey or Redis (docs/operations/high-availability.md).
# Requires the Secret egress-proxies-valkey with the key password. If it is missing, the Pod does not start.
# The URL names the Service valkey in the operator's namespace. For another server, patch EPX_LEASE_STORE in your overlay.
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
            fsGroup: 65532 # so that only the operator can read the password
          containers:
          - name: operator
            env:
            - name: EPX_LEASE_STORE
              value: valkey://valkey:6379
            - name: EPX_LEASE_STORE_PASSWORD_FILE
              value: /etc/valkey/password
            volumeMounts:
            - name: valkey
              mountPath: /etc/valkey
              readOnly: true
          volumes:
          - name: valkey
            secret:
              secretName: egress-proxies-valkey
              defaultMode: 0440
