# Runs a leader and a standby, on different nodes if possible, and lets evictions remove only one at a time.
# See docs/operations/high-availability.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- budget.yaml
replicas:
- name: egress-proxies-operator
  count: 2
patches:
- patch: |-
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: egress-proxies-operator
    spec:
      template:
        spec:
          topologySpreadConstraints:
          - topologyKey: kubernetes.io/hostname
            maxSkew: 1
            whenUnsatisfiable: ScheduleAnyway
            labelSelector:
              matchLabels:
                app.kubernetes.io/name: egress-proxies-operator
