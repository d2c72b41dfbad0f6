# Adds PodMonitors and alert rules. Requires the Prometheus operator's CRDs. See docs/operations/monitoring.md.
#
# Use one scrape job per installation, because the rules identify installations by the job label.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- scraper.yaml
- podmonitor.yaml
- podmonitor_gateway.yaml
- leases.yaml
- health.yaml
- reconciler.yaml
- pools.yaml
- budgets.yaml
- providers.yaml
- collector.yaml
- process.yaml
