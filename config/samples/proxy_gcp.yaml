# A proxy on a Compute Engine VM, where cloud-init installs Squid on Ubuntu. It needs the Secret of config/cloud-init,
# a provider in the operator's configuration, and a firewall rule (docs/providers/gcp.md):
#
#   providers:
#   - name: cloud
#     type: gcp
#     gcp:
#       project: crawlers-123456
#       regions: [europe-west3]
#       firewall:
#         manage: true
#         # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
#         sourceRanges: []
#
# To use your own rule, set firewall: {existingSourceRanges: [its networks]}. The Proxy is rejected unless a rule restricts
# clients, or it has spec.auth and a template that uses ${PROXY_PASSWORD}, as this one does.
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: sample-gcp-credentials
  labels:
    # Without the label the operator cannot see the Secret.
    crawl.example.com/proxy-auth: "true"
stringData:
  # Values used in cloud-init must be 1 to 128 characters of A-Z, a-z, 0-9, '.', '_', '~' and '-'.
  username: crawler
  password: change-me
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: sample-gcp
spec:
  provider: cloud
  port: 3128
  placement: # zone, machineType and image are required
    zone: europe-west3-a
    machineType: e2-micro
    # The image must run cloud-init: Ubuntu's do, debian-cloud's do not. A family resolves to its newest image.
    image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
  cloudInit:
    secretRef:
      name: proxy-cloud-init # kubectl apply -k config/cloud-init
      key: user-data-v2
  attributes:
    country: de
  auth:
    secretRef:
      name: sample-gcp-credentials
