# Keeps leases, sessions and cooldowns in a file on a volume of the default storage class (docs/operations/high-availability.md).
# The file allows one replica, so do not combine this with the component high-availability.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- claim.yaml
patches:
- patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-operator
    spec:
      # The file is locked, so the old Pod must stop before the new one starts.
      strategy:
        type: Recreate
        rollingUpdate: null
      template:
        spec:
          securityContext:
            fsGroup: 65532 # so that the operator can write to the volume
          containers:
          - name: operator
            env:
            - name: EPX_LEASE_STORE
              value: file:///var/lib/egress-proxies/leases.db
            volumeMounts:
            - name: leases
              mountPath: /var/lib/egress-proxies
          volumes:
          - name: leases
            persistentVolumeClaim:
              claimName: egress-proxies-leases
