# This role permits scraping. Bind it to the service account of Prometheus. The operator asks the API server for each request.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: egress-proxies-metrics-reader
rules:
- nonResourceURLs: [/metrics]
  verbs: [get]
