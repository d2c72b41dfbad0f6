# Alerts for health checks. Every replica reports the phases of the whole fleet, so the rules take the maximum, not the sum. The other
# metrics come from the leader.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-health
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-health
    rules:
    - record: job_phase:proxy_operator_proxies:max
      expr: max by (job, phase) (proxy_operator_proxies)

    - alert: EgressManyUnhealthy
      expr: |
        max by (job) (job_phase:proxy_operator_proxies:max{phase="Unhealthy"}) / sum by (job) (job_phase:proxy_operator_proxies:max) > 0.25
        and
        max by (job) (job_phase:proxy_operator_proxies:max{phase="Unhealthy"}) >= 5
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: More than 25% of proxies are Unhealthy.
        description: '{{ $value | humanizePercentage }} of all proxies are failing their probes and cannot be leased. Look for a shared provider or probe URL.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressmanyunhealthy
    # The delay is the default --provisioning-timeout, in which the first proxies of a namespace may still be starting.
    - alert: EgressNamespaceDown
      expr: |
        max by (job, namespace) (proxy_operator_namespace_proxies{state="failing"}) > 0
        unless
        max by (job, namespace) (proxy_operator_namespace_proxies{state="available"}) > 0
      for: 15m
      labels:
        severity: critical
      annotations:
        summary: A namespace has no working proxy.
        description: No proxy in the namespace {{ $labels.namespace }} is available, and {{ $value }} are failing. Their conditions give the reason.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressnamespacedown
    - alert: EgressSharedCauseSuspected
      expr: max by (job) (proxy_operator_healthcheck_shared_causes) > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: Most proxies and the control URL are failing together.
        description: Proxies that use {{ $value }} probe URLs keep their previous availability and may be broken. Check those URLs and the operator's network.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresssharedcausesuspected
    - alert: EgressJudgeUnreachable
      expr: max by (job) (proxy_operator_healthcheck_judge_up) == 0
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: The control URL (--judge-url) is unreachable.
        description: The operator cannot tell a probe URL outage from proxy failures. Check the control URL and the operator's network.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressjudgeunreachable
    - alert: EgressProbesLate
      expr: max by (job, lane) (proxy_operator_healthcheck_delay_seconds) > 30
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: Health probes are starting late.
        description: A probe in the {{ $labels.lane }} worker pool is {{ $value | humanizeDuration }} overdue, so dead proxies stay available longer. Check whether the worker pool is full.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressprobeslate
