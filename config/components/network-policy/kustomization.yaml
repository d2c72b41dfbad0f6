# Restricts access to the operator's ports. Requires a network plugin that enforces policies.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- policy.yaml
