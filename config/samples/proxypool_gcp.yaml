# Up to twelve Compute Engine VMs in two zones, which exist only while crawlers use them. It needs the provider and the
# credentials of proxy_gcp.yaml, and the Secret of config/cloud-init. See docs/guides/pools.md.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-gcp
spec:
  autoscaling:
    # A VM takes minutes to start. Raise this if crawlers cannot retry for that long.
    minReplicas: 0
    # Leave room below the provider's maxInstances for replacements, which start before the old VMs are deleted.
    maxReplicas: 12
    loadPerProxy: 10
    scaleDownDelay: 30m
  template:
    spec:
      provider: cloud
      placement:
        machineType: e2-micro
        image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64
      cloudInit:
        secretRef:
          name: proxy-cloud-init # kubectl apply -k config/cloud-init
          key: user-data-v2
      auth:
        secretRef:
          name: sample-gcp-credentials
      attributes:
        country: de
  placements:
  - name: a
    placement: {zone: europe-west3-a}
  - name: b
    placement: {zone: europe-west3-b}
  - name: fallback
    weight: 0 # used only while both other zones fail
    placement: {zone: europe-west3-c}
  rotation:
    afterBans: 2
    maxAge: 24h
    maxPerHour: 20 # each replacement costs money
