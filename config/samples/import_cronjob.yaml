# Refreshes a vendor's proxy list every hour. Set the image and the source, and apply this in the namespace for the Proxies:
#
#   kubectl create secret generic acme-list --from-env-file=list.env
#   kubectl apply -f config/samples/import_cronjob.yaml
#
# list.env holds EGRESS_LIST_URL=https://... and, if needed, EGRESS_LIST_AUTHORIZATION and EGRESS_LIST_CREDENTIALS.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: acme-import
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3000
      podFailurePolicy:
        rules:
        # Exit code 2 means a wrong flag or a bad list, which a retry does not fix.
        - action: FailJob
          onExitCodes: {operator: In, values: [2]}
      template:
        spec:
          serviceAccountName: acme-import
          restartPolicy: Never
          enableServiceLinks: false
          nodeSelector:
            kubernetes.io/os: linux
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
          - name: import
            image: registry.example.com/egress-proxies-operator:my-build
            command: [epx, import, --source=acme, --prune]
            envFrom:
            - secretRef: {name: acme-list}
            resources:
              # Memory grows with the list; raise the limit for a very large one.
              requests: {cpu: 50m, memory: 64Mi}
              limits: {memory: 256Mi}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities:
                drop: [ALL]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: acme-import
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: acme-import
rules:
- apiGroups: [crawl.example.com]
  resources: [proxies]
  verbs: [list, create, patch, delete]
# The import checks that it takes no Proxy out of a Budget.
- apiGroups: [crawl.example.com]
  resources: [budgets, proxypools]
  verbs: [list]
# RBAC cannot select by label, so this covers every Secret in the namespace. Keep unrelated Secrets elsewhere.
- apiGroups: [""]
  resources: [secrets]
  verbs: [list, create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: acme-import
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: acme-import
subjects:
- kind: ServiceAccount
  name: acme-import
