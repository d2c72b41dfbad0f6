# This selects nothing without the component gateway.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: egress-proxies-gateway
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-gateway
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: egress-proxies-gateway
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    interval: 30s
