# An installation of your own begins as a copy of this folder:
#
#   kustomize build config/samples/overlay | kubectl apply --server-side -f -
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# Proxies as Pods beside their objects. Leave it out where no provider is of type kubernetes.
components:
- ../../components/provider-kubernetes
# An entry of type gcp with a credentialsFile, one of type kvm.
# - ../../components/provider-gcp
# - ../../components/provider-kvm
# Two replicas; the API over HTTPS; tokens of crawlers' own; who reaches the operator. Each says what it takes.
# - ../../components/high-availability
# - ../../components/discovery-tls
# - ../../components/named-tokens
# - ../../components/network-policy
# Where the Prometheus operator is: scraping, alerts, and the dashboard for Grafana's sidecar. docs/operations/monitoring.md.
# - ../../components/monitoring
# - ../../monitoring/dashboard
# `make image` makes it, as egress-proxies-operator:<version>.
images:
- name: egress-proxies-operator
  newName: registry.example.com/egress-proxies-operator
  newTag: v0.1.0
configMapGenerator:
- name: egress-proxies-providers
  behavior: replace
  files:
  - providers.yaml
# Another token gives the Secret another name, which starts another Pod: the operator reads it once. Keep the file out of
# version control, and make it with `openssl rand -hex 16`.
secretGenerator:
- name: egress-proxies-discovery
  envs:
  - token.env
