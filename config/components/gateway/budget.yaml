apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: egress-proxies-gateway
  namespace: egress-proxies-system
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: egress-proxies-gateway
