# The Service for the discovery and lease API. Only the leader grants leases, so the selector uses a label that only the leader has.
# The label's value is the operator's --leader-election-id.
apiVersion: v1
kind: Service
metadata:
  name: egress-proxies-discovery
spec:
  selector:
    crawl.example.com/leader: egress-proxies-operator
  ports:
  - name: http
    port: 8090
    targetPort: discovery
