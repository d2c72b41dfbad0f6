# Alerts for lease problems that affect crawlers. Only the leader has a ledger, so the ledger's metrics come from the leader. Counters
# are summed over all replicas, because a crawler's request may have reached a standby.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-leases
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-leases
    rules:
    - record: job_state:proxy_operator_lease_proxies:leader
      expr: max by (job, state) (proxy_operator_lease_proxies and on (job, instance) proxy_operator_leader == 1)
    - record: job:proxy_operator_lease_cooldowns:leader
      expr: max by (job) (proxy_operator_lease_cooldowns and on (job, instance) proxy_operator_leader == 1)

    # A request that matches nothing is a mistake in the request, and has an alert of its own.
    - alert: EgressPoolStarved
      expr: |
        (
          sum by (job) (increase(proxy_operator_lease_no_match_total{cause!="no_proxy"}[10m]))
          /
          sum by (job) (increase(proxy_operator_lease_requests_total{outcome=~"granted|no_match"}[10m]))
        ) > 0.2
        and
        sum by (job) (increase(proxy_operator_lease_no_match_total{cause!="no_proxy"}[10m])) >= 20
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Crawlers are getting 409s because no matching proxy is free.
        description: In the last 10 minutes, {{ $value | humanizePercentage }} of lease requests matched proxies that were all at capacity, in cooldown or unavailable.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresspoolstarved
    - alert: EgressNothingOnOffer
      expr: |
        sum by (job) (job_state:proxy_operator_lease_proxies:leader{state=~"free|at_capacity|cooling"}) == 0
        and
        sum by (job) (job_state:proxy_operator_lease_proxies:leader{state="unoffered"}) > 0
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: No proxy is available for leasing.
        description: Every proxy of {{ $labels.job }} is withheld, so every lease request gets a 409. Check proxy_operator_proxies_withheld for the reason.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressnothingonoffer
    # Proxies without a cap are always free, so this says nothing of a fleet of such.
    - alert: EgressPoolNearlyFull
      expr: |
        (
          sum by (job) (job_state:proxy_operator_lease_proxies:leader{state="free"})
          /
          sum by (job) (job_state:proxy_operator_lease_proxies:leader{state=~"free|at_capacity|cooling"})
        ) < 0.1
        and
        sum by (job) (job_state:proxy_operator_lease_proxies:leader{state=~"free|at_capacity|cooling"}) >= 10
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Fewer than 10% of available proxies are free.
        description: Only {{ $value | humanizePercentage }} of available proxies can take another lease. Add proxies, or crawlers will soon wait or get 409s.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresspoolnearlyfull
    - alert: EgressLeaseMatchesNothing
      expr: sum by (job) (increase(proxy_operator_lease_no_match_total{cause="no_proxy"}[15m])) >= 20
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Lease requests do not match any proxy.
        description: In the last 15 minutes, {{ $value | printf "%.0f" }} lease requests matched no proxy by namespace and selector. Compare the selectors with spec.attributes.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressleasematchesnothing
    # Some crawlers report bans alone. So the share is that of all reports or of all leases, whichever are more.
    - alert: EgressBanWave
      expr: |
        sum by (job) (increase(proxy_operator_lease_reports_total{result=~"banned|rate_limited"}[15m]))
        /
        (
          sum by (job) (increase(proxy_operator_lease_reports_total[15m]))
          >=
          sum by (job) (increase(proxy_operator_lease_requests_total{outcome="granted"}[15m]))
          or
          sum by (job) (increase(proxy_operator_lease_requests_total{outcome="granted"}[15m]))
        ) > 0.25
        and
        sum by (job) (increase(proxy_operator_lease_reports_total{result=~"banned|rate_limited"}[15m])) >= 20
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: Target sites are banning or rate limiting many proxies.
        description: '{{ $value | humanizePercentage }} of recent reports or leases resulted in banned or rate_limited. Slow the crawlers or rotate proxies.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressbanwave
    # Against the day before: how many targets there are, and so how many rests are usual, is not known here.
    - alert: EgressCooldownsPileUp
      expr: |
        job:proxy_operator_lease_cooldowns:leader >= 10
        and
        job:proxy_operator_lease_cooldowns:leader > 0.5 * sum by (job) (job_state:proxy_operator_lease_proxies:leader)
        unless
        job:proxy_operator_lease_cooldowns:leader < 2 * avg_over_time(job:proxy_operator_lease_cooldowns:leader[1d] offset 1h)
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Unusually many proxies are in cooldown.
        description: There are {{ $value }} active cooldowns, at least twice the usual number. Check the crawlers for bans.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscooldownspileup
    # Only requests that did not ask to wait.
    - alert: EgressLeaseSlow
      expr: |
        histogram_quantile(0.99, sum by (job, le) (rate(proxy_operator_lease_request_duration_seconds_bucket{wait="false"}[10m]))) > 0.25
        and
        sum by (job) (increase(proxy_operator_lease_request_duration_seconds_count{wait="false"}[10m])) >= 100
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: The lease API is responding slowly.
        description: The 99th-percentile latency of lease requests without waitSeconds is {{ $value | humanizeDuration }}. Check the operator's CPU and memory.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressleaseslow
    - alert: EgressLeaseOverloaded
      expr: sum by (job) (increase(proxy_operator_lease_requests_total{outcome="overloaded"}[10m])) >= 5
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: The lease API is overloaded and is rejecting requests.
        description: In the last 10 minutes, {{ $value | printf "%.0f" }} lease requests returned 503 overloaded. Check the lease store, and look for a client that does not release its leases.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressleaseoverloaded
    # A standby always reports 0, and --lease-store=memory has neither series.
    - alert: EgressLeaseStoreFailing
      expr: |
        max by (job) (proxy_operator_lease_store_up and on (job, instance) proxy_operator_leader == 1) == 0
        or
        time() - max by (job) (proxy_operator_lease_store_lost_timestamp_seconds > 0) < 900
      for: 2m
      labels:
        severity: warning
      annotations:
        summary: The lease store is unavailable or has lost its content.
        description: The leader of {{ $labels.job }} cannot write to its lease store, or found it damaged or empty in the last 15 minutes. Check its log.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressleasestorefailing
    # Only a leader that expects gateways has the series.
    - alert: EgressNoGateway
      expr: max by (job) (proxy_operator_gateways_connected) == 0
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: No gateway is connected to the operator.
        description: No gateway reports to the leader of {{ $labels.job }}, so crawlers that use the gateway are probably failing. Check the gateway's Pods and their logs.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressnogateway
    - alert: EgressWaitersPileUp
      expr: |
        max by (job) (proxy_operator_lease_requests_waiting) >= 20
        and
        max by (job) (proxy_operator_lease_requests_waiting) > 0.5 * max by (job) (proxy_operator_leases_active)
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Many lease requests are queued.
        description: '{{ $value }} lease requests are waiting for a free proxy, more than half the number of active leases.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresswaiterspileup
    - alert: EgressDiscoveryErrors
      expr: |
        (
          sum by (job) (increase(proxy_operator_discovery_requests_total{code=~"5.."}[10m]))
          /
          sum by (job) (increase(proxy_operator_discovery_requests_total[10m]))
        ) > 0.05
        and
        sum by (job) (increase(proxy_operator_discovery_requests_total{code=~"5.."}[10m])) >= 20
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: The lease API is returning server errors.
        description: '{{ $value | humanizePercentage }} of API requests return a 5xx status. Check that there is a leader and that clients use the Service.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressdiscoveryerrors
    # Of the 4096 of --discovery-max-connections; with another value this needs another threshold.
    - alert: EgressDiscoveryConnectionsHigh
      expr: max by (job, instance) (proxy_operator_discovery_connections) > 3500
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: The lease API is close to its connection limit.
        description: '{{ $labels.instance }} has {{ $value }} open connections. Crawlers will time out once --discovery-max-connections is reached.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressdiscoveryconnectionshigh
