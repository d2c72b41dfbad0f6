# Three proxies on the operator's own host, through the provider "laptop". Each member needs one slot of that provider, and
# replacements need spare ones, so add addresses to the sample providers file first. See docs/guides/pools.md.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata:
  name: sample-local
spec:
  replicas: 3
  template:
    spec:
      provider: laptop
      attributes:
        country: de
  rotation:
    afterBans: 1
