# The namespace for proxy Pods. The Pods that the operator creates meet the restricted Pod Security Standard.
apiVersion: v1
kind: Namespace
metadata:
  name: egress-proxies-pods
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
