# Scrapes every replica, because leadership itself is monitored. The Service would reach only the leader.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: egress-proxies-operator
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: egress-proxies-operator
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    # The operator asks the API server whether who scrapes may get /metrics, see scraper.yaml. Its certificate signs itself,
    # unless --metrics-cert-dir has another.
    scheme: https
    authorization:
      credentials: {name: egress-proxies-metrics, key: token}
    tlsConfig:
      insecureSkipVerify: true
    interval: 30s
    # The label namespace of a series about a Proxy is the Proxy's, not the Pod's.
    honorLabels: true
