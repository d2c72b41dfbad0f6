# Like ../overlay, but runs proxies as Compute Engine VMs. See docs/providers/gcp.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# Create the Secret gcp-credentials yourself; the component shows how.
components:
- ../../components/provider-gcp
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
