# The file that the operator reads from --providers-config.
providers:
- name: cloud
  type: gcp
  maxInstances: 20 # VMs cost money
  gcp:
    project: crawlers-123456
    regions: [europe-west3]
    networkTag: egress-proxy
    firewall:
      manage: true
      # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
      sourceRanges: []
    # Remove this key and the component if the operator gets credentials from the metadata server.
    credentialsFile: /etc/gcp/credentials.json
