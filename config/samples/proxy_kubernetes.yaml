# A proxy that the operator runs as a Pod with Squid in this namespace. It needs a provider in the operator's configuration:
#
#   providers:
#   - name: pods
#     type: kubernetes
#     kubernetes:
#       image: ubuntu/squid:6.6-24.04_beta
#       machineTypes:
#         small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 1Gi}}
#       # Required for Proxies without spec.auth. Include the Pods of the operator and the gateway.
#       # allowClients: [10.0.0.0/8]
#       # Public Pod, Service and node networks, which proxies must not connect to.
#       # clusterCIDRs: [198.51.100.0/24]
#       # Run all Pods in this namespace instead of their Proxy's.
#       # namespace: egress
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  name: sample-kubernetes-credentials
  labels:
    # Without the label the operator cannot see the Secret.
    crawl.example.com/proxy-auth: "true"
stringData:
  username: crawler
  password: change-me # at most 72 bytes
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: sample-kubernetes
spec:
  provider: pods
  port: 3128
  placement:
    # zone and region are the nodes' topology labels; machineType and image are names that the provider defines.
    machineType: small
  attributes:
    country: de
  auth:
    secretRef:
      name: sample-kubernetes-credentials
---
# Squid already blocks private destinations. This policy is a second layer, if the network plugin enforces it. Create it
# in the Pods' namespace, which differs from the Proxy's if the provider sets namespace. It does not restrict clients.
# If you add ingress rules, admit the operator, the gateway and the crawlers that use leases.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sample-kubernetes-egress
spec:
  podSelector:
    matchLabels:
      proxy-operator-managed: "true"
  policyTypes: [Egress]
  egress:
  - to:
    - namespaceSelector: {}
      podSelector:
        matchExpressions:
        - {key: k8s-app, operator: In, values: [kube-dns, node-local-dns]}
    # NodeLocal DNSCache.
    - ipBlock: {cidr: 169.254.20.10/32}
    # Cloud DNS for GKE. The metadata service has the same address, so allow no other port.
    - ipBlock: {cidr: 169.254.169.254/32}
    ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except:
        - 0.0.0.0/8
        - 10.0.0.0/8
        - 34.118.224.0/20 # GKE's default Service range
        - 100.64.0.0/10
        - 127.0.0.0/8
        - 168.63.129.16/32
        - 169.254.0.0/16
        - 172.16.0.0/12
        - 192.168.0.0/16
        - 198.18.0.0/15
        - 224.0.0.0/3
    - ipBlock:
        cidr: 2000::/3
        except: ["2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20"]
