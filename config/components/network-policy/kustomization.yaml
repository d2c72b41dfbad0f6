# Restricts access to the ports of the operator and the gateway. Requires a network plugin that enforces policies.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- policy.yaml
- gateway.yaml
