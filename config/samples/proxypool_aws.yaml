# Two EC2 instances with Ubuntu 24.04 in two zones. docs/providers/clouds.md shows how to create the provider and the two Secrets.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-aws
spec:
  replicas: 2
  # A new account's quota fits only two instances, so a member is deleted before it is replaced. Remove this once the quota is higher.
  strategy: {maxSurge: 0, maxUnavailable: 1}
  template:
    spec:
      provider: aws
      placement:
        machineType: t4g.micro
      cloudInit:
        secretRef:
          name: proxy-cloud-init
          key: user-data-v2
      auth:
        secretRef:
          name: proxy-credentials
  placements:
  - name: eu-central-1a
    placement: {zone: eu-central-1a}
  - name: eu-central-1b
    placement: {zone: eu-central-1b}
  rotation:
    afterBans: 2
    maxPerHour: 10 # each replacement costs money
