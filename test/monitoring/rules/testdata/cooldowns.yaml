# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 5m
tests:
- name: EgressCooldownsPileUp
  interval: 5m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '1x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="free"}', values: '20x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="at_capacity"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="cooling"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="unoffered"}', values: '0x340'}
  - {series: 'proxy_operator_lease_cooldowns{job="bad", instance="a"}', values: '4x312 15x12 4x20'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="free"}', values: '900x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="at_capacity"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="cooling"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="unoffered"}', values: '0x340'}
  - {series: 'proxy_operator_lease_cooldowns{job="bad", instance="b"}', values: '0x340'}
  - {series: 'proxy_operator_leader{job="near-usual", instance="a"}', values: '1x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-usual", instance="a", state="free"}', values: '20x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-usual", instance="a", state="at_capacity"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-usual", instance="a", state="cooling"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-usual", instance="a", state="unoffered"}', values: '0x340'}
  - {series: 'proxy_operator_lease_cooldowns{job="near-usual", instance="a"}', values: '16x312 30x12 16x20'}
  - {series: 'proxy_operator_leader{job="near-few", instance="a"}', values: '1x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-few", instance="a", state="free"}', values: '10x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-few", instance="a", state="at_capacity"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-few", instance="a", state="cooling"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-few", instance="a", state="unoffered"}', values: '0x340'}
  - {series: 'proxy_operator_lease_cooldowns{job="near-few", instance="a"}', values: '1x312 9x30'}
  - {series: 'proxy_operator_leader{job="near-share", instance="a"}', values: '1x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="free"}', values: '61x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="at_capacity"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="cooling"}', values: '0x340'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="unoffered"}', values: '0x340'}
  - {series: 'proxy_operator_lease_cooldowns{job="near-share", instance="a"}', values: '4x312 30x30'}
  alert_rule_test:
  - {alertname: EgressCooldownsPileUp, eval_time: 1570m}
  - alertname: EgressCooldownsPileUp
    eval_time: 1580m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressCooldownsPileUp, eval_time: 1640m}
