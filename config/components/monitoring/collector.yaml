# Alerts for the garbage collection of orphaned instances, which cost money and hold addresses. The one-hour windows suit the default
# --gc-interval of ten minutes. If you raise that interval, widen the windows too.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-collector
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-collector
    rules:
    - alert: EgressOrphanBreakerHeld
      expr: max by (job, provider, digest) (proxy_operator_gc_breaker_held) > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: A large set of orphaned instances needs approval for deletion.
        description: Garbage collection is holding {{ $value }} orphans of provider {{ $labels.provider }}. Review them, then approve digest {{ $labels.digest }} to delete them.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressorphanbreakerheld
    # The stamp of a former leader counts for as long as it is younger than an hour.
    - alert: EgressCollectorNotSweeping
      expr: |
        (max by (job) (proxy_operator_leader) == 1 and max by (job) (proxy_operator_leader offset 1h) == 1)
        unless
        time() - max by (job) (max_over_time(proxy_operator_gc_last_sweep_timestamp_seconds[1h])) < 3600
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Garbage collection has not finished a sweep for an hour.
        description: Orphaned instances of {{ $labels.job }} are not being found or deleted. Check the leader's log.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscollectornotsweeping
    - alert: EgressCollectorSkipping
      expr: sum by (job) (increase(proxy_operator_gc_failures_total{op="proxies"}[1h])) >= 3
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Garbage collection is being skipped.
        description: Garbage collection was skipped {{ $value | printf "%.0f" }} times in the last hour because the Proxies could not be listed. Check the API server and RBAC permissions.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscollectorskipping
    - alert: EgressCollectorFailing
      expr: |
        sum by (job, provider, op) (increase(proxy_operator_gc_failures_total{op!="proxies"}[1h])) >= 3
        and
        max by (job, provider, op) (proxy_operator_gc_failures_total)
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: Garbage collection is failing for a provider.
        description: The {{ $labels.op }} operation failed {{ $value | printf "%.0f" }} times in the last hour for provider {{ $labels.provider }}. Check the leader's log.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscollectorfailing
    - alert: EgressOrphansStay
      expr: max by (job, provider) (proxy_operator_gc_orphans) > 0
      for: 2h
      labels:
        severity: warning
      annotations:
        summary: Orphaned instances are not being deleted.
        description: Provider {{ $labels.provider }} has had orphans for two hours and now has {{ $value }}. Check for a pending approval or failed deletions.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressorphansstay
