# Alerts for reconciling Proxies and provisioning their instances.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-reconciler
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-reconciler
    rules:
    - alert: EgressReconcileErrors
      expr: |
        (
          sum by (job) (increase(proxy_operator_reconcile_passes_total{result="error"}[15m]))
          /
          sum by (job) (increase(proxy_operator_reconcile_passes_total[15m]))
        ) > 0.05
        and
        sum by (job) (increase(proxy_operator_reconcile_passes_total{result="error"}[15m])) >= 10
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Proxy reconciles are failing.
        description: '{{ $value | humanizePercentage }} of reconciles failed, which delays changes to instances. Check the API server, RBAC permissions and CRD versions.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressreconcileerrors
    # ProviderUnavailable is a gate that is shut, which has an alert of its own.
    - alert: EgressBackendFailures
      expr: |
        sum by (job, provider, reason) (increase(proxy_operator_reconcile_failures_total{reason!="ProviderUnavailable"}[30m])) >= 10
        and
        max by (job, provider, reason) (proxy_operator_reconcile_failures_total)
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: A provider is failing repeatedly.
        description: Provider {{ $labels.provider }} failed {{ $value | printf "%.0f" }} times in 30 minutes with reason {{ $labels.reason }}. The Provisioned condition of its Proxies gives the error.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressbackendfailures
    - alert: EgressProxiesNotProvisioned
      expr: max by (job, reason) (proxy_operator_proxies_not_provisioned{reason!~"Provisioning|Draining|Replacing|Deleting|Unobserved"}) > 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: Managed Proxies have no usable instance.
        description: '{{ $value }} Managed Proxies have had no instance for 30 minutes, with reason {{ $labels.reason }}. Their Provisioned condition gives the error.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproxiesnotprovisioned
    # Urgent work (priority 0) goes before routine (-100). All workers are busy whenever one looks, and something of this
    # priority is always left.
    - alert: EgressQueueStarved
      expr: |
        max by (job, controller, priority) (
          min_over_time(workqueue_depth{controller="proxy"}[10m]) > 0
          and on (job, instance, controller)
          min_over_time(controller_runtime_active_workers[10m]) >= controller_runtime_max_concurrent_reconciles
          and on (job, instance)
          proxy_operator_build_info
        )
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: The reconcile queue is not draining.
        description: All workers of the {{ $labels.controller }} controller are busy, and at least {{ $value }} items of priority {{ $labels.priority }} remain queued. Check for slow provider calls.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressqueuestarved
    - alert: EgressQueueSlow
      expr: |
        histogram_quantile(0.99, sum by (job, controller, le) (
          rate(workqueue_queue_duration_seconds_bucket{controller="proxy"}[10m]) and on (job, instance) proxy_operator_build_info
        )) > 30
        and
        sum by (job, controller) (increase(workqueue_queue_duration_seconds_count[10m])) >= 30
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Proxies wait a long time to be reconciled.
        description: The 99th-percentile wait in the queue of the {{ $labels.controller }} controller is {{ $value | humanizeDuration }}. Check for slow provider calls.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressqueueslow
    # A counter that was not there half an hour ago began at 0: increase() does not see its first step.
    - alert: EgressInstancesLost
      expr: |
        sum by (job, provider) (
          (proxy_operator_instances_lost_total unless proxy_operator_instances_lost_total offset 30m)
          or
          increase(proxy_operator_instances_lost_total[30m])
        ) >= 3
        and
        sum by (job, provider) (
          (proxy_operator_instances_lost_total unless proxy_operator_instances_lost_total offset 30m)
          or
          increase(proxy_operator_instances_lost_total[30m])
        ) > 0.05 * max by (job, provider) (max_over_time(proxy_operator_observed_instances[30m]))
      labels:
        severity: warning
      annotations:
        summary: Instances are disappearing unexpectedly.
        description: Provider {{ $labels.provider }} lost {{ $value | printf "%.0f" }} instances in 30 minutes that the operator did not delete. Check the backend's audit log.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressinstanceslost
