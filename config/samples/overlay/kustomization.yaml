# Copy this directory as the starting point for your installation:
#
#   kustomize build config/samples/overlay | kubectl apply --server-side -f -
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- ../../default
# Permissions to run proxy Pods in any namespace. Remove this if you have no kubernetes provider.
components:
- ../../components/provider-kubernetes
# Credential mounts for a gcp provider with a credentialsFile, and for a kvm provider.
# - ../../components/provider-gcp
# - ../../components/provider-kvm
# The gateway, and its TLS listener. The gateway needs a token of its own, and must come before discovery-tls.
# gateway-api-tls encrypts its connection to the operator, and needs the Secret of make gateway-api-secret.
# - ../../components/gateway
# - ../../components/gateway-api-tls
# - ../../components/gateway-tls
# A CA with which the gateway inspects HTTPS. It needs the Secrets of make inspection-secrets.
# - ../../components/inspection
# Keep leases across restarts, either on a volume (one replica) or in an existing Valkey.
# - ../../components/lease-store-file
# - ../../components/lease-store-valkey
# - ../../components/lease-store-valkey-tls
# Two replicas, HTTPS for the API, per-crawler tokens and a NetworkPolicy. Each component lists its requirements.
# - ../../components/high-availability
# - ../../components/discovery-tls
# - ../../components/named-tokens
# - ../../components/network-policy
# Scraping and alerts for the Prometheus operator, and a dashboard for Grafana's sidecar. See docs/operations/monitoring.md.
# - ../../components/monitoring
# - ../../monitoring/dashboard
# `make image` builds the image as egress-proxies-operator:<version>.
images:
- name: egress-proxies-operator
  newName: registry.example.com/egress-proxies-operator
  newTag: my-build
configMapGenerator:
- name: egress-proxies-providers
  behavior: replace
  files:
  - providers.yaml
# The operator reads the token only at startup, so a new token renames the Secret and restarts the Pod. Keep the file out of
# version control, and generate the token with `openssl rand -hex 16`.
secretGenerator:
- name: egress-proxies-discovery
  envs:
  - token.env
