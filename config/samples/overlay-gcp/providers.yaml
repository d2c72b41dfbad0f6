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
      # The networks of the crawlers and of the operator, which sends the probes.
      sourceRanges: [198.51.100.0/24, 203.0.113.7/32]
    # Remove this key and the component if the operator gets credentials from the metadata server.
    credentialsFile: /etc/gcp/credentials.json
