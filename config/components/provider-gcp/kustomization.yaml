# Mounts the Secret gcp-credentials at /etc/gcp, for gcp providers with `credentialsFile: /etc/gcp/credentials.json`. You can create
# or change the Secret later without a restart. You do not need this component for metadata server credentials, as on GKE.
#
#   kubectl -n egress-proxies-system create secret generic gcp-credentials --from-file=credentials.json=FILE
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
            - name: gcp-credentials
              mountPath: /etc/gcp
              readOnly: true
          volumes:
          - name: gcp-credentials
            secret:
              secretName: gcp-credentials
              optional: true
              defaultMode: 0440
