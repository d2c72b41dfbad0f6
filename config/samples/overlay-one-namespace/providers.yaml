# The file that the operator reads from --providers-config.
providers:
- name: pods
  type: kubernetes
  kubernetes:
    namespace: egress-proxies-pods
    image: ubuntu/squid:6.6-24.04_beta
    machineTypes:
      small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 1Gi}}
