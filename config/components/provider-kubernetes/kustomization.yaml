# Grants the permissions that kubernetes providers need, in all namespaces. `make generate` writes role.yaml.
#
# Creating Pods in a namespace gives access to its Secrets and service accounts, so prefer provider-kubernetes-one-namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- role.yaml
- binding.yaml
