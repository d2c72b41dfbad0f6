# What the operator reads from --providers-config. Unknown keys are errors.
providers:
- name: laptop
  type: local
  # maxInstances: 10
  # namespaces: [crawling]
  local:
    stateDir: /var/lib/egress-proxies/laptop
    # Every instance takes one slot: an address to listen on, and one of this host's to leave by, which no other slot has.
    # Without exit it leaves by the one that it listens on, and from loopback it gets to this host alone.
    pool:
    - listen: 127.0.81.1
      exit: 192.0.2.10
    # A host with a network of its own: clients are restricted, or every Proxy needs spec.auth.
    # - listen: 192.0.2.32/27
    # allowClients: [198.51.100.0/24]
    # Destinations that proxies refuse otherwise: loopback, private, link-local and the like.
    # allowDestinations: [10.20.0.0/16]
# A Pod with Squid for each Proxy: docs/providers/kubernetes.md.
# - name: pods
#   type: kubernetes
#   kubernetes:
#     # All Pods in one namespace of their own, instead of that of their Proxy.
#     # namespace: egress-proxies-pods
#     image: ubuntu/squid:6.6-24.04_beta
#     machineTypes:
#       small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
#     # Without it every Proxy needs spec.auth. The operator, which probes, has to be among them.
#     # allowClients: [10.0.0.0/8]
#     # What is inside of the cluster although its addresses are public ones: proxies refuse to go there.
#     # clusterCIDRs: [198.51.100.0/24]
# A virtual machine of a hypervisor of your own for each Proxy: docs/providers/kvm.md.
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
#       # A libvirt network, or a bridge of the host's: on one that forwards by NAT all guests share the host's address.
#       network: egress
#       # bridge: br0
#     images:
#       debian-12:
#         url: https://images.example.net/debian-12-genericcloud-amd64.qcow2
#         # `sha256sum` of the file. This is none: put yours here.
#         sha256: "0000000000000000000000000000000000000000000000000000000000000000"
#     machineTypes:
#       small: {vcpus: 1, memoryMiB: 512, diskGiB: 4}
#     # With a bridge there are no leases: ask the guests' agents, or the host's neighbours.
#     # addressSources: [agent, arp]
#     # installGuestAgent: true
# A VM of Compute Engine for each Proxy: docs/providers/gcp.md.
# - name: cloud
#   type: gcp
#   maxInstances: 20 # VMs cost money
#   gcp:
#     project: crawlers-123456
#     regions: [europe-west3]
#     # Without the operator's own rule make one yourself, for VMs with this tag.
#     networkTag: egress-proxy
#     firewall:
#       manage: true
#       # Crawlers, and the operator itself, which probes.
#       sourceRanges: [198.51.100.0/24, 203.0.113.7/32]
#     # A key or a workload identity configuration; application default credentials without it.
#     # credentialsFile: /etc/gcp/credentials.json
