apiVersion: v1
kind: Service
metadata:
  name: egress-proxies-gateway
  namespace: egress-proxies-system
spec:
  selector:
    app.kubernetes.io/name: egress-proxies-gateway
  ports:
  - name: proxy
    port: 3128
    targetPort: proxy
