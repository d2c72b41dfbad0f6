# The Secret proxy-cloud-init, which the VM samples refer to. Apply it in the namespace of your Proxies:
#
#   kubectl apply -k config/cloud-init
#
# A changed template replaces every VM that uses it, so a released file never changes. See docs/providers/cloud-init.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
secretGenerator:
- name: proxy-cloud-init
  files:
  - user-data=user-data.yaml
  - user-data-v2=user-data-v2.yaml
  options:
    disableNameSuffixHash: true
    labels:
      # Without the label the operator cannot see the Secret.
      crawl.example.com/cloud-init: "true"
