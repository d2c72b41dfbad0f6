# A proxy on a VM on your own hypervisor, where cloud-init installs Squid on Debian. It needs the Secret of config/cloud-init
# and a provider in the operator's configuration (docs/providers/kvm.md):
#
#   providers:
#   - name: hypervisors
#     type: kvm
#     kvm:
#       hosts:
#       - name: kvm1
#         address: kvm1.example.net
#         user: egress-proxies
#         keyFile: /etc/kvm-ssh/key
#         knownHostsFile: /etc/kvm-ssh/known_hosts
#         pool: egress
#         network: egress
#       images:
#         debian-12:
#           url: https://images.example.net/debian-12-genericcloud-amd64.qcow2
#           # Replace this placeholder with the `sha256sum` of the file.
#           sha256: "0000000000000000000000000000000000000000000000000000000000000000"
#       machineTypes:
#         small: {vcpus: 1, memoryMiB: 512, diskGiB: 4}
#
# On a NAT network, all guests of a host share one exit address and are reachable only from that host.
# Block the public addresses of your hypervisors and guests in the template, or clients can reach them (docs/providers/cloud-init.md).
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: sample-kvm-credentials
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
  name: sample-kvm
spec:
  provider: hypervisors
  port: 3128
  placement:
    zone: kvm1 # one of the provider's hosts; by default the Proxy's UID selects one
    # Both are names that the provider defines.
    machineType: small
    image: debian-12
  cloudInit:
    secretRef:
      name: proxy-cloud-init # kubectl apply -k config/cloud-init
      key: user-data-v2
  attributes:
    country: de
  auth:
    secretRef:
      name: sample-kvm-credentials
