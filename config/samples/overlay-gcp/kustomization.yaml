# As ../overlay, with proxies as VMs of Compute Engine: docs/providers/gcp.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# The Secret is yours to make: see the component.
components:
- ../../components/provider-gcp
images:
- name: egress-proxies-operator
  newName: registry.example.com/egress-proxies-operator
  newTag: v0.1.0
configMapGenerator:
- name: egress-proxies-providers
  behavior: replace
  files:
  - providers.yaml
secretGenerator:
- name: egress-proxies-discovery
  envs:
  - token.env
