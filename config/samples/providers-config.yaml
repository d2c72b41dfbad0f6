# The file that the operator reads from --providers-config. Unknown keys are errors.
providers:
- name: laptop
  type: local
  # maxInstances: 10
  # namespaces: [crawling]
  local:
    stateDir: /var/lib/egress-proxies/laptop
    # Each instance uses one slot, which is a listen address and a unique exit address of this host.
    # The exit defaults to the listen address. A loopback exit can reach only this host.
    pool:
    - listen: 127.0.81.1
      exit: 192.0.2.10
    # For non-loopback addresses, set allowClients or give every Proxy spec.auth.
    # - listen: 192.0.2.32/27
    # allowClients: [198.51.100.0/24]
    # Proxies block loopback, private and link-local destinations unless they are listed here.
    # allowDestinations: [10.20.0.0/16]
# A Pod with Squid for each Proxy: docs/providers/kubernetes.md.
# - name: pods
#   type: kubernetes
#   kubernetes:
#     # Run all Pods in this namespace instead of their Proxy's.
#     # namespace: egress-proxies-pods
#     image: ubuntu/squid:6.6-24.04_beta
#     machineTypes:
#       small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 1Gi}}
#     # Without this, every Proxy needs spec.auth. Include the operator's Pod, which sends the probes.
#     # allowClients: [10.0.0.0/8]
#     # Public networks inside the cluster, which proxies must not connect to.
#     # clusterCIDRs: [198.51.100.0/24]
# A VM on your own hypervisor for each Proxy: docs/providers/kvm.md.
# - name: hypervisors
#   type: kvm
#   kvm:
#     hosts:
#     - name: kvm1
#       # region: rack-7
#       address: kvm1.example.net
#       user: egress-proxies
#       keyFile: /etc/kvm-ssh/key
#       knownHostsFile: /etc/kvm-ssh/known_hosts
#       # hostUUID: 4c4c4544-0051-3510-8052-b4c04f4e4d32
#       # pool: egress
#       # A libvirt network or a host bridge. On a NAT network, all guests share the host's exit address.
#       network: egress
#       # bridge: br0
#     images:
#       debian-12:
#         url: https://images.example.net/debian-12-genericcloud-amd64.qcow2
#         # Replace this placeholder with the `sha256sum` of the file.
#         sha256: "0000000000000000000000000000000000000000000000000000000000000000"
#     machineTypes:
#       small: {vcpus: 1, memoryMiB: 512, diskGiB: 4}
#     # A bridge has no DHCP leases, so use the guest agent or the host's neighbour table.
#     # addressSources: [agent, arp]
#     # installGuestAgent: true
# A Compute Engine VM for each Proxy: docs/providers/gcp.md.
# - name: cloud
#   type: gcp
#   maxInstances: 20 # VMs cost money
#   gcp:
#     project: crawlers-123456
#     regions: [europe-west3]
#     # Without firewall.manage, create your own rule for VMs with this tag.
#     networkTag: egress-proxy
#     firewall:
#       manage: true
#       # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
#       sourceRanges: []
#     # A key or a workload identity configuration. The default is application default credentials.
#     # credentialsFile: /etc/gcp/credentials.json
# A Hetzner Cloud server for each Proxy: docs/providers/hetzner.md.
# - name: hetzner
#   type: hetzner
#   maxInstances: 20 # servers cost money
#   hetzner:
#     # An SSH key in the project must have the label proxy-operator-project with this value.
#     project: crawlers-production
#     tokenFile: /etc/hetzner/token
#     firewall:
#       manage: true
#       # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
#       sourceRanges: []
# An EC2 instance for each Proxy: docs/providers/aws.md.
# - name: aws
#   type: aws
#   maxInstances: 20 # instances cost money
#   aws:
#     account: "123456789012"
#     region: eu-central-1
#     subnets:
#       eu-central-1a: subnet-0123456789abcdef0
#       eu-central-1b: subnet-0123456789abcdef1
#     # Without this key, the operator uses the SDK's credential chain.
#     credentialsFile: /etc/aws/credentials
#     firewall:
#       manage: true
#       # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
#       sourceRanges: []
# A DigitalOcean Droplet for each Proxy: docs/providers/digitalocean.md.
# - name: digitalocean
#   type: digitalocean
#   maxInstances: 20 # Droplets cost money
#   digitalocean:
#     team: 4e1a0c7d-52b9-4f06-9d3e-8a61c0b7f2d5
#     tokenFile: /etc/digitalocean/token
#     sshKeys: ["3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa"]
#     firewall:
#       manage: true
#       # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
#       sourceRanges: []
