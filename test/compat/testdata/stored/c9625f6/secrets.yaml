- apiVersion: v1
  data:
    password: c2FtcGxlLXBhc3N3b3Jk
    username: Y3Jhd2xlcg==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-26T08:11:29Z"
    labels:
      crawl.example.com/proxy-auth: "true"
    name: login
    namespace: crawl
    resourceVersion: "224"
    uid: 6c406cbe-9425-4fc3-8a71-88b98881329d
  type: kubernetes.io/basic-auth
- apiVersion: v1
  data:
    user-data: I2Nsb3VkLWNvbmZpZwpydW5jbWQ6IFsnaW5zdGFsbC1wcm94eSAke1BST1hZX1BPUlR9ICR7UFJPWFlfVVNFUk5BTUV9ICR7UFJPWFlfUEFTU1dPUkR9J10K
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-26T08:11:29Z"
    labels:
      crawl.example.com/cloud-init: "true"
    name: squid
    namespace: crawl
    resourceVersion: "225"
    uid: 3e5bfa23-824c-46ed-9203-cb193e364aee
  type: Opaque
