# Like ../overlay, but runs proxies as VMs on your own hypervisors. See docs/providers/kvm.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# Create the Secret with the SSH key and known_hosts yourself: `make kvm-ssh-secret`.
components:
- ../../components/provider-kvm
images:
- name: egress-proxies-operator
  newName: registry.example.com/egress-proxies-operator
  newTag: my-build
configMapGenerator:
- name: egress-proxies-providers
  behavior: replace
  files:
  - providers.yaml
secretGenerator:
- name: egress-proxies-discovery
  envs:
  - token.env
