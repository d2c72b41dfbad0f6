# Alerts for the operator process.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-process
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-process
    rules:
    - alert: EgressNoLeader
      expr: max by (job) (proxy_operator_leader) == 0
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: The operator has no leader.
        description: No replica of {{ $labels.job }} is managing instances. Check the API server, the Pods and the election Lease.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressnoleader
    # A hand-over can look like two for as long as two scrapes are apart.
    - alert: EgressTwoLeaders
      expr: count by (job) (proxy_operator_leader == 1) > 1
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: More than one replica is acting as leader.
        description: '{{ $value }} replicas of {{ $labels.job }} are granting leases independently, so concurrency limits can be exceeded. Check that --leader-elect is set.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresstwoleaders
    - alert: EgressOperatorDown
      expr: up == 0 and on (job, instance) max_over_time(proxy_operator_build_info[1d])
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: Prometheus cannot scrape an operator replica.
        description: '{{ $labels.instance }} of {{ $labels.job }} is not responding. Check its Pod.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressoperatordown
    - alert: EgressOperatorAbsent
      expr: absent(proxy_operator_build_info)
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: Prometheus has no metrics from the operator.
        description: No replica is being scraped, so no other alert can fire. Check the Deployment and the PodMonitor.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressoperatorabsent
    - alert: EgressCertificateRefused
      expr: min by (job, use) (proxy_operator_certificate_last_reload_successful) == 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The operator cannot load a changed TLS certificate.
        description: A replica of {{ $labels.job }} is still serving the previous certificate. Check that the new certificate and key match.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscertificaterefused
    # Four days: issuers renew when a third of the time is left, of 30 days or more as a rule.
    - alert: EgressCertificateExpires
      expr: min by (job, use) (proxy_operator_certificate_expiry_timestamp_seconds) - time() < 345600
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: A TLS certificate is about to expire.
        description: The {{ $labels.use }} certificate expires in {{ $value | humanizeDuration }}. Renew it.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresscertificateexpires
