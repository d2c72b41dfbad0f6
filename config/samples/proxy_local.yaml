# A proxy that the operator runs on its own host, through the provider "laptop".
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: sample-local
spec:
  provider: laptop
  port: 3128
  attributes:
    country: de
  maxConcurrentLeases: 2
  healthCheck:
    interval: 30s
