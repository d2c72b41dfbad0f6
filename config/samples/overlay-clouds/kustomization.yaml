# Like ../overlay, but runs proxies on Hetzner, AWS and DigitalOcean. Remove the clouds that you do not use.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# Create the Secrets yourself; the components show how.
components:
- ../../components/provider-hetzner
- ../../components/provider-aws
- ../../components/provider-digitalocean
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
