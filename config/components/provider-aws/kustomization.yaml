# Mounts the Secret aws-credentials at /etc/aws. You can create or change the Secret later without a restart.
#
#   kubectl -n egress-proxies-system create secret generic aws-credentials --from-file=credentials=FILE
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
            - name: aws-credentials
              mountPath: /etc/aws
              readOnly: true
          volumes:
          - name: aws-credentials
            secret:
              secretName: aws-credentials
              optional: true
              defaultMode: 0440
