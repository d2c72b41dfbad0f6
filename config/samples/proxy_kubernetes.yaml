# A proxy that the operator runs as a Pod with Squid beside this object. It needs an entry in the operator's configuration:
#
#   providers:
#   - name: pods
#     type: kubernetes
#     kubernetes:
#       image: ubuntu/squid:6.6-24.04_beta
#       machineTypes:
#         small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
#       # Without spec.auth, clients have to be restricted; the operator's own Pod has to be among them.
#       # allowClients: [10.0.0.0/8]
#       # Pods, Services and nodes outside of private networks.
#       # clusterCIDRs: [198.51.100.0/24]
#       # All Pods in one namespace of their own, instead of that of their Proxy.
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
    # zone and region are the nodes' topology labels; machineType and image are names that the entry defines.
    machineType: small
  attributes:
    country: de
  auth:
    secretRef:
      name: sample-kubernetes-credentials
---
# Squid refuses private destinations by itself. This stands behind it, where the network plugin enforces policies. It belongs
# into the namespace of the Pods, which is another one than the Proxy's where the entry names one.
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
        matchLabels:
          k8s-app: kube-dns
    ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except:
        - 0.0.0.0/8
        - 10.0.0.0/8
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
