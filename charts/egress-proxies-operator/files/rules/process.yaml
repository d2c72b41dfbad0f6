# The operator itself.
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
        summary: No replica leads.
        description: Nobody grants leases, probes, creates or deletes anything in {{ $labels.job }}.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressNoLeader.md
    # A hand-over can look like two for as long as two scrapes are apart.
    - alert: EgressTwoLeaders
      expr: count by (job) (proxy_operator_leader == 1) > 1
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: Several replicas lead at one time.
        description: '{{ $value }} replicas of {{ $labels.job }} grant leases, each from a ledger of its own.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressTwoLeaders.md
    - alert: EgressOperatorDown
      expr: up == 0 and on (job, instance) max_over_time(proxy_operator_build_info[1d])
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: A replica cannot be scraped.
        description: '{{ $labels.instance }} of {{ $labels.job }} does not answer.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressOperatorDown.md
    - alert: EgressOperatorAbsent
      expr: absent(proxy_operator_build_info)
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: There is no operator.
        description: Prometheus sees no replica at all, so none of the other alerts can tell anything.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressOperatorAbsent.md
    - alert: EgressCertificateRefused
      expr: min by (job, use) (proxy_operator_certificate_last_reload_successful) == 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: A certificate that was exchanged cannot be used.
        description: A replica of {{ $labels.job }} goes on with the certificate before.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressCertificateRefused.md
    # Four days: issuers renew when a third of the time is left, of 30 days or more as a rule.
    - alert: EgressCertificateExpires
      expr: min by (job, use) (proxy_operator_certificate_expiry_timestamp_seconds) - time() < 345600
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: A server's certificate is about to end.
        description: 'The certificate for {{ $labels.use }} ends in {{ $value | humanizeDuration }}; no newer one has come.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/EgressCertificateExpires.md
