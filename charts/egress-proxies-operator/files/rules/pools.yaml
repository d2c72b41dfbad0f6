# Alerts for ProxyPools. Only the leader exports their metrics.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-pools
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-pools
    rules:
    - record: job_namespace_pool:proxy_operator_pool_members:outdated
      expr: |
        max by (job, namespace, pool) (proxy_operator_pool_members{state="current"})
        -
        max by (job, namespace, pool) (proxy_operator_pool_members{state="updated"})

    # A large pool nearly always has a few members that are not Ready. A pool that has scaled to zero gives NaN, which does not fire.
    - alert: EgressProxyPoolDegraded
      expr: |
        max by (job, namespace, pool) (proxy_operator_pool_members{state="ready"})
        /
        max by (job, namespace, pool) (proxy_operator_pool_members{state="desired"})
        < 0.9
      for: 20m
      labels:
        severity: warning
      annotations:
        summary: A ProxyPool has too few Ready members.
        description: Only {{ $value | humanizePercentage }} of the desired members of pool {{ $labels.namespace }}/{{ $labels.pool }} are Ready. Its Ready condition gives the reason.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproxypooldegraded
    # The condition's reason changes with each failed attempt, so this looks at progress instead. resets() counts decreases.
    - alert: EgressProxyPoolRolloutStalled
      expr: |
        job_namespace_pool:proxy_operator_pool_members:outdated > 0
        and
        resets(job_namespace_pool:proxy_operator_pool_members:outdated[5m]) == 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: The rollout of a ProxyPool is not making progress.
        description: Pool {{ $labels.namespace }}/{{ $labels.pool }} has {{ $value }} outdated members and has not replaced any for 30 minutes. Its UpToDate condition gives the reason.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproxypoolrolloutstalled
    # The range bridges the moments in which a pool at its limit replaces one member.
    - alert: EgressProxyPoolRotationBlocked
      expr: max by (job, namespace, pool, reason) (max_over_time(proxy_operator_pool_condition{condition="RotationBlocked", status="True"}[5m])) == 1
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: A ProxyPool is not replacing banned, old or unhealthy members.
        description: Rotation of pool {{ $labels.namespace }}/{{ $labels.pool }} is blocked with reason {{ $labels.reason }}. Its RotationBlocked condition has the details.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproxypoolrotationblocked
