# Like ../overlay, but the operator may create Pods in only one namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../default
components:
- ../../components/provider-kubernetes-one-namespace
images:
- name: egress-proxies-operator
  newName: registry.example.com/egress-proxies-operator
  newTag: my-build
configMapGenerator:
- name: egress-proxies-providers
  namespace: egress-proxies-system
  behavior: replace
  files:
  - providers.yaml
secretGenerator:
- name: egress-proxies-discovery
  namespace: egress-proxies-system
  envs:
  - token.env
