# Two DigitalOcean Droplets with Ubuntu 24.04 in two regions. docs/providers/clouds.md shows how to create the provider and the two Secrets.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-digitalocean
spec:
  replicas: 2 # with one replacement, this fits the three Droplets of a new account
  template:
    spec:
      provider: digitalocean
      placement:
        machineType: s-1vcpu-1gb
      cloudInit:
        secretRef:
          name: proxy-cloud-init
          key: user-data-v2
      auth:
        secretRef:
          name: proxy-credentials
  placements:
  - name: fra1
    placement: {region: fra1}
  - name: ams3
    placement: {region: ams3}
  rotation:
    afterBans: 2
    maxPerHour: 10 # each replacement costs money
