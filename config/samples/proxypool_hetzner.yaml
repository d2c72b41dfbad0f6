# Four Hetzner Cloud servers with Ubuntu 24.04 in two regions. docs/providers/hetzner.md shows how to create the provider and the two Secrets.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-hetzner
spec:
  replicas: 4
  template:
    spec:
      provider: hetzner
      placement:
        machineType: cx23
      cloudInit:
        secretRef:
          name: proxy-cloud-init
      auth:
        secretRef:
          name: proxy-credentials
  placements:
  - name: fsn1
    placement: {region: fsn1}
  - name: nbg1
    placement: {region: nbg1}
  rotation:
    afterBans: 2
    maxPerHour: 10 # each replacement costs money
