# For clusters with the Prometheus operator: how to scrape the operator, and what to be told of. Its kinds PodMonitor and
# PrometheusRule have to be there. docs/operations/symptoms.md begins where an alert ends, docs/runbooks has a page on each.
#
# One installation is one job: the rules tell installations apart by that label alone.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- scraper.yaml
- podmonitor.yaml
- leases.yaml
- health.yaml
- reconciler.yaml
- providers.yaml
- collector.yaml
- process.yaml
