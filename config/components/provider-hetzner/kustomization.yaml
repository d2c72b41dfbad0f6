# Mounts the Secret hetzner-credentials at /etc/hetzner. You can create or change the Secret later without a restart.
#
#   kubectl -n egress-proxies-system create secret generic hetzner-credentials --from-file=token=FILE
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
            fsGroup: 65532 # so that the operator may read the file, and nobody else
          containers:
          - name: operator
            volumeMounts:
            - name: hetzner-credentials
              mountPath: /etc/hetzner
              readOnly: true
          volumes:
          - name: hetzner-credentials
            secret:
              secretName: hetzner-credentials
              optional: true
              defaultMode: 0440
