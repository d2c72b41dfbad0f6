apiVersion: v1
kind: Service
metadata:
  name: egress-proxies-gateway
  namespace: egress-proxies-system
spec:
  # Only the gateway that has seen a login or a redirect can keep it on its exit.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: egress-proxies-gateway
  ports:
  - name: proxy
    port: 3128
    targetPort: proxy
