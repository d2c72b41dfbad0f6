# The service account for scraping, whose only permission is to get /metrics. Prometheus reads its token from a Secret, because a
# PodMonitor cannot refer to the token of Prometheus' own service account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: egress-proxies-metrics
  namespace: egress-proxies-system
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: egress-proxies-metrics
  namespace: egress-proxies-system
  annotations:
    kubernetes.io/service-account.name: egress-proxies-metrics
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: egress-proxies-metrics
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: egress-proxies-metrics-reader
subjects:
- kind: ServiceAccount
  name: egress-proxies-metrics
  namespace: egress-proxies-system
