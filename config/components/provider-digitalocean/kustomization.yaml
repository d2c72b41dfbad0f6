# Mounts the Secret digitalocean-credentials at /etc/digitalocean. You can create or change the Secret later without a restart.
#
#   kubectl -n egress-proxies-system create secret generic digitalocean-credentials --from-file=token=FILE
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
            - name: digitalocean-credentials
              mountPath: /etc/digitalocean
              readOnly: true
          volumes:
          - name: digitalocean-credentials
            secret:
              secretName: digitalocean-credentials
              optional: true
              defaultMode: 0440
