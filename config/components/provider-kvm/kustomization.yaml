# Mounts the Secret kvm-ssh (`key` and `known_hosts`) at /etc/kvm-ssh, for kvm providers. `make kvm-ssh-secret` creates it.
# You can create or change the Secret later without a restart. Until it exists, the operator cannot reach any hypervisor.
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
            fsGroup: 65532 # so that the operator may read the files, and nobody else
          containers:
          - name: operator
            volumeMounts:
            - name: kvm-ssh
              mountPath: /etc/kvm-ssh
              readOnly: true
          volumes:
          - name: kvm-ssh
            secret:
              secretName: kvm-ssh
              optional: true
              defaultMode: 0440
