apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: egress-proxies-leases
  namespace: egress-proxies-system
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
