# Four Hetzner Cloud servers with Ubuntu 24.04 in two regions. docs/providers/clouds.md shows how to create the provider and the two Secrets.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-hetzner
spec:
  replicas: 4 # with one replacement, this fits the five servers of a new account
  template:
    spec:
      provider: hetzner
      placement:
        machineType: cx23
      cloudInit:
        secretRef:
          name: proxy-cloud-init
          key: user-data-v2
      auth:
        secretRef:
          name: proxy-credentials
  placements:
  - name: fsn1
    placement: {region: fsn1}
  - name: nbg1
    placement: {region: nbg1}
  - name: fallback
    weight: 0 # used only while cx23 is sold out in both regions, because it costs twice as much
    placement: {region: fsn1, machineType: cpx12}
  rotation:
    afterBans: 2
    maxPerHour: 10 # each replacement costs money
