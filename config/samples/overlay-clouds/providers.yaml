# The file that the operator reads from --providers-config.
providers:
- name: hetzner
  type: hetzner
  maxInstances: 20 # servers cost money
  hetzner:
    # An SSH key in the project must have the label proxy-operator-project with this value.
    project: crawlers-production
    tokenFile: /etc/hetzner/token
    firewall:
      manage: true
      # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
      sourceRanges: []
- name: aws
  type: aws
  maxInstances: 20 # instances cost money
  aws:
    account: "123456789012"
    region: eu-central-1
    subnets:
      eu-central-1a: subnet-0123456789abcdef0
      eu-central-1b: subnet-0123456789abcdef1
    # Without this key, the operator uses the SDK's credential chain.
    credentialsFile: /etc/aws/credentials
    firewall:
      manage: true
      # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
      sourceRanges: []
- name: digitalocean
  type: digitalocean
  maxInstances: 20 # Droplets cost money
  digitalocean:
    team: 4e1a0c7d-52b9-4f06-9d3e-8a61c0b7f2d5
    tokenFile: /etc/digitalocean/token
    sshKeys: ["3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa"]
    firewall:
      manage: true
      # Required: the public networks of the crawlers, the gateways and the operator, each as ADDRESS/BITS.
      sourceRanges: []
