apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: egress-proxies-operator
  namespace: egress-proxies-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: egress-proxies-operator
  # Egress stays open: proxies, hypervisors and clouds may be anywhere. The port of the probes is named by no rule: a node
  # always reaches its own Pods. Policies add up, so admit any other client with a second policy.
  policyTypes: [Ingress]
  ingress:
  # Crawlers: kubectl label namespace <theirs> crawl.example.com/crawlers=true
  - from:
    - namespaceSelector:
        matchLabels:
          crawl.example.com/crawlers: "true"
    ports:
    - {port: discovery, protocol: TCP}
  # Prometheus: kubectl label namespace <its> crawl.example.com/monitoring=true
  - from:
    - namespaceSelector:
        matchLabels:
          crawl.example.com/monitoring: "true"
    ports:
    - {port: metrics, protocol: TCP}
