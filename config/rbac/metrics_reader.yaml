# This role permits scraping. Bind it to the service account of Prometheus. The operator has the API server authorize each scrape.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: egress-proxies-metrics-reader
rules:
- nonResourceURLs: [/metrics]
  verbs: [get]
