# role.yaml is generated from the +kubebuilder:rbac markers beside the code that needs the permissions: `make generate`.
#
# The operator lists and watches Secrets in all namespaces, and asks only for those with the labels
# crawl.example.com/proxy-auth and crawl.example.com/cloud-init. RBAC cannot grant by label: anyone who obtains this
# service account's token can read every Secret of the cluster. Guard the namespace of the operator accordingly.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: egress-proxies-system
resources:
- service_account.yaml
- role.yaml
- bindings.yaml
- metrics_reader.yaml
