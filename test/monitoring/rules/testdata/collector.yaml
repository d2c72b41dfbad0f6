# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressOrphanBreakerHeld
  interval: 1m
  input_series:
  - {series: 'proxy_operator_gc_breaker_held{job="bad", instance="a", provider="gcp", digest="0123456789abcdef"}', values: '1x10 stale'}
  - {series: 'proxy_operator_gc_breaker_held{job="near", instance="a", provider="gcp", digest="0123456789abcdef"}', values: '0x30'}
  alert_rule_test:
  - {alertname: EgressOrphanBreakerHeld, eval_time: 0m}
  - alertname: EgressOrphanBreakerHeld
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp, digest: 0123456789abcdef}
  - {alertname: EgressOrphanBreakerHeld, eval_time: 20m}
- name: EgressCollectorNotSweeping
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '1x130'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="bad", instance="a"}', values: '600x100 6060x30'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '0x130'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="bad", instance="b"}', values: '0x130'}
  - {series: 'proxy_operator_leader{job="bad-never", instance="a"}', values: '1x130'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="bad-never", instance="a"}', values: '0x100 6060x30'}
  - {series: 'proxy_operator_leader{job="near", instance="a"}', values: '1x130'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="near", instance="a"}', values: '_x50 0+60x90'}
  - {series: 'proxy_operator_leader{job="near-new-leader", instance="a"}', values: '0x40 1x90'}
  - {series: 'proxy_operator_leader{job="near-handed-over", instance="a"}', values: '1x45 stale'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="near-handed-over", instance="a"}', values: '2400x45 stale'}
  - {series: 'proxy_operator_leader{job="near-handed-over", instance="b"}', values: '0x45 1x90'}
  - {series: 'proxy_operator_gc_last_sweep_timestamp_seconds{job="near-handed-over", instance="b"}', values: '0x95 5760x40'}
  alert_rule_test:
  - {alertname: EgressCollectorNotSweeping, eval_time: 62m}
  - alertname: EgressCollectorNotSweeping
    eval_time: 90m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
    - exp_labels: {severity: warning, job: bad-never}
  - {alertname: EgressCollectorNotSweeping, eval_time: 110m}
- name: EgressCollectorSkipping
  interval: 1m
  input_series:
  - {series: 'proxy_operator_gc_failures_total{job="bad", instance="a", provider="", op="proxies"}', values: '0+0.1x90 9x90'}
  - {series: 'proxy_operator_gc_failures_total{job="near", instance="a", provider="", op="proxies"}', values: '0+0.04x180'}
  - {series: 'proxy_operator_gc_failures_total{job="near-another-failure", instance="a", provider="gcp", op="list"}', values: '0+0.1x180'}
  alert_rule_test:
  - {alertname: EgressCollectorSkipping, eval_time: 35m}
  - alertname: EgressCollectorSkipping
    eval_time: 80m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressCollectorSkipping, eval_time: 160m}
- name: EgressCollectorFailing
  interval: 1m
  input_series:
  - {series: 'proxy_operator_gc_failures_total{job="bad", instance="a", provider="gcp", op="delete"}', values: '0+0.1x120 12x100'}
  - {series: 'proxy_operator_gc_failures_total{job="bad", instance="a", provider="gcp", op="list"}', values: '0+0.02x200'}
  - {series: 'proxy_operator_gc_failures_total{job="near", instance="a", provider="gcp", op="delete"}', values: '0+0.04x200'}
  - {series: 'proxy_operator_gc_failures_total{job="near-skipped", instance="a", provider="", op="proxies"}', values: '0+0.1x200'}
  alert_rule_test:
  - {alertname: EgressCollectorFailing, eval_time: 40m}
  - alertname: EgressCollectorFailing
    eval_time: 110m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp, op: delete}
  - {alertname: EgressCollectorFailing, eval_time: 200m}
- name: EgressOrphansStay
  interval: 1m
  input_series:
  - {series: 'proxy_operator_gc_orphans{job="bad", instance="a", provider="gcp"}', values: '1x140 0x40'}
  - {series: 'proxy_operator_gc_orphans{job="bad", instance="b", provider="gcp"}', values: '0x180'}
  - {series: 'proxy_operator_gc_orphans{job="near", instance="a", provider="gcp"}', values: '3x100 0 3x30 0x50'}
  alert_rule_test:
  - {alertname: EgressOrphansStay, eval_time: 100m}
  - alertname: EgressOrphansStay
    eval_time: 130m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp}
  - {alertname: EgressOrphansStay, eval_time: 160m}
