# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressNoLeader
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '0x15 1x20'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '0x35'}
  - {series: 'proxy_operator_leader{job="near", instance="a"}', values: '0x35'}
  - {series: 'proxy_operator_leader{job="near", instance="b"}', values: '1x35'}
  - {series: 'proxy_operator_leader{job="near-handing-over", instance="a"}', values: '0x1 1x30'}
  alert_rule_test:
  - {alertname: EgressNoLeader, eval_time: 1m}
  - alertname: EgressNoLeader
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressNoLeader, eval_time: 20m}
- name: EgressTwoLeaders
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '1x35'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '1x15 0x20'}
  - {series: 'proxy_operator_leader{job="near", instance="a"}', values: '1x35'}
  - {series: 'proxy_operator_leader{job="near", instance="b"}', values: '0x35'}
  - {series: 'proxy_operator_leader{job="near-handing-over", instance="a"}', values: '1x9 0x25'}
  - {series: 'proxy_operator_leader{job="near-handing-over", instance="b"}', values: '0x8 1x26'}
  alert_rule_test:
  - {alertname: EgressTwoLeaders, eval_time: 1m}
  - alertname: EgressTwoLeaders
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressTwoLeaders, eval_time: 25m}
- name: EgressOperatorDown
  interval: 1m
  input_series:
  - {series: 'proxy_operator_build_info{job="bad", instance="a", version="v1"}', values: '1x10 stale'}
  - {series: 'up{job="bad", instance="a"}', values: '1x10 0x20 1x20'}
  - {series: 'proxy_operator_build_info{job="bad", instance="b", version="v1"}', values: '1x50'}
  - {series: 'up{job="bad", instance="b"}', values: '1x50'}
  - {series: 'up{job="near-another-job", instance="a"}', values: '0x50'}
  - {series: 'proxy_operator_build_info{job="near-short", instance="a", version="v1"}', values: '1x50'}
  - {series: 'up{job="near-short", instance="a"}', values: '1x10 0x4 1x36'}
  - {series: 'proxy_operator_build_info{job="near-gone", instance="a", version="v1"}', values: '1x10 stale'}
  - {series: 'up{job="near-gone", instance="a"}', values: '1x10 stale'}
  alert_rule_test:
  - {alertname: EgressOperatorDown, eval_time: 13m}
  - alertname: EgressOperatorDown
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, instance: a}
  - {alertname: EgressOperatorDown, eval_time: 40m}
- name: EgressOperatorAbsent
  interval: 1m
  input_series:
  - {series: 'proxy_operator_build_info{job="bad", instance="a", version="v1"}', values: '1x5 stale _x20 1x20'}
  - {series: 'proxy_operator_build_info{job="bad", instance="b", version="v1"}', values: '1x10 stale'}
  alert_rule_test:
  - {alertname: EgressOperatorAbsent, eval_time: 13m}
  - alertname: EgressOperatorAbsent
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: critical}
  - {alertname: EgressOperatorAbsent, eval_time: 40m}
- name: EgressCertificateRefused
  interval: 1m
  input_series:
  - {series: 'proxy_operator_certificate_last_reload_successful{job="bad", instance="a", use="discovery"}', values: '1x40'}
  - {series: 'proxy_operator_certificate_last_reload_successful{job="bad", instance="b", use="discovery"}', values: '0x15 1x30'}
  - {series: 'proxy_operator_certificate_last_reload_successful{job="bad", instance="b", use="metrics"}', values: '1x40'}
  - {series: 'proxy_operator_certificate_last_reload_successful{job="near", instance="a", use="discovery"}', values: '1x40'}
  - {series: 'proxy_operator_certificate_last_reload_successful{job="near-short", instance="a", use="metrics"}', values: '0x4 1x40'}
  alert_rule_test:
  - {alertname: EgressCertificateRefused, eval_time: 3m}
  - alertname: EgressCertificateRefused
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, use: discovery}
  - {alertname: EgressCertificateRefused, eval_time: 30m}
- name: EgressCertificateExpires
  interval: 1m
  input_series:
  - {series: 'proxy_operator_certificate_expiry_timestamp_seconds{job="bad", instance="a", use="discovery"}', values: '345900x40 7776000x30'}
  - {series: 'proxy_operator_certificate_expiry_timestamp_seconds{job="bad", instance="b", use="discovery"}', values: '7776000x70'}
  - {series: 'proxy_operator_certificate_expiry_timestamp_seconds{job="near", instance="a", use="metrics"}', values: '350000x70'}
  alert_rule_test:
  - {alertname: EgressCertificateExpires, eval_time: 10m}
  - alertname: EgressCertificateExpires
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, use: discovery}
  - {alertname: EgressCertificateExpires, eval_time: 50m}
