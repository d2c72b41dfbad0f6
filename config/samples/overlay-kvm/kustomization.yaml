# As ../overlay, with proxies as virtual machines on hypervisors of your own: docs/providers/kvm.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# The Secret with key and known_hosts is yours to make: `make kvm-ssh-secret`.
components:
- ../../components/provider-kvm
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
