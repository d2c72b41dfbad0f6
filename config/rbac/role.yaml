---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: egress-proxies-operator
rules:
- apiGroups:
  - ""
  resourceNames:
  - kube-system
  resources:
  - namespaces
  verbs:
  - get
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - list
  - watch
- apiGroups:
  - authentication.k8s.io
  resources:
  - tokenreviews
  verbs:
  - create
- apiGroups:
  - authorization.k8s.io
  resources:
  - subjectaccessreviews
  verbs:
  - create
- apiGroups:
  - crawl.example.com
  resources:
  - budgets
  - sites
  verbs:
  - list
  - watch
- apiGroups:
  - crawl.example.com
  resources:
  - budgets/status
  - proxies/status
  - sites/status
  verbs:
  - patch
- apiGroups:
  - crawl.example.com
  resources:
  - providerhealths
  verbs:
  - create
  - delete
  - get
  - list
- apiGroups:
  - crawl.example.com
  resources:
  - providerhealths/status
  - proxypools/finalizers
  - proxypools/status
  verbs:
  - update
- apiGroups:
  - crawl.example.com
  resources:
  - proxies
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - crawl.example.com
  resources:
  - proxypools
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: egress-proxies-operator
  namespace: egress-proxies-system
rules:
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - list
  - patch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - egress-proxies-operator
  resources:
  - leases
  verbs:
  - get
  - update
