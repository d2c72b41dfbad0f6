# The dashboards as ConfigMaps, for a Grafana whose sidecar looks for the label grafana_dashboard (as in Grafana's Helm charts).
# Add it to an overlay of your own, in the namespace where the sidecar looks:
#
#   components: [../../config/monitoring/dashboard]
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
- name: egress-proxies-dashboard
  files: [egress-proxies.json]
  options:
    disableNameSuffixHash: true # an update is one of the ConfigMap, not another one
    labels:
      grafana_dashboard: "1"
- name: egress-proxies-overview # apart, because kubectl apply copies each object into an annotation of at most 256 KiB
  files: [egress-proxies-overview.json]
  options:
    disableNameSuffixHash: true
    labels:
      grafana_dashboard: "1"
