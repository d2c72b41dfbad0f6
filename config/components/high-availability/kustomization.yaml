# One replica that leads and one that stands by, on two nodes where there are two. An eviction takes one of them at a time; the
# other leads within the 15 s of the election lease, within seconds when the leader can stop in order. What happens to leases that are
# held: docs/reference/guarantees.md.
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
