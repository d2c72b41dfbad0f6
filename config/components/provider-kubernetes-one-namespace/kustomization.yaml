# Grants the permissions that kubernetes providers need, only in the namespace egress-proxies-pods. Set
# `namespace: egress-proxies-pods` in the provider. Do not set `namespace:` in your overlay, because kustomize would move the
# RoleBinding too.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
- ../provider-kubernetes
resources:
- namespace.yaml
- binding.yaml
patches:
- patch: |-
    $patch: delete
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata:
      name: egress-proxies-operator-pods
