# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressManyUnhealthy
  interval: 1m
  input_series:
  - {series: 'proxy_operator_proxies{job="bad", instance="a", phase="Unhealthy"}', values: '5x15 0x30'}
  - {series: 'proxy_operator_proxies{job="bad", instance="a", phase="Ready"}', values: '10x15 15x30'}
  - {series: 'proxy_operator_proxies{job="bad", instance="b", phase="Unhealthy"}', values: '5x15 0x30'}
  - {series: 'proxy_operator_proxies{job="bad", instance="b", phase="Ready"}', values: '10x15 15x30'}
  - {series: 'proxy_operator_proxies{job="near-few", instance="a", phase="Unhealthy"}', values: '4x45'}
  - {series: 'proxy_operator_proxies{job="near-few", instance="a", phase="Ready"}', values: '6x45'}
  - {series: 'proxy_operator_proxies{job="near-few", instance="b", phase="Unhealthy"}', values: '4x45'}
  - {series: 'proxy_operator_proxies{job="near-few", instance="b", phase="Ready"}', values: '6x45'}
  - {series: 'proxy_operator_proxies{job="near-share", instance="a", phase="Unhealthy"}', values: '5x45'}
  - {series: 'proxy_operator_proxies{job="near-share", instance="a", phase="Ready"}', values: '15x45'}
  - {series: 'proxy_operator_proxies{job="near-share", instance="b", phase="Unhealthy"}', values: '5x45'}
  - {series: 'proxy_operator_proxies{job="near-share", instance="b", phase="Ready"}', values: '15x45'}
  alert_rule_test:
  - {alertname: EgressManyUnhealthy, eval_time: 3m}
  - alertname: EgressManyUnhealthy
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressManyUnhealthy, eval_time: 30m}
- name: EgressNamespaceDown
  interval: 1m
  input_series:
  - {series: 'proxy_operator_namespace_proxies{job="bad", instance="a", namespace="shop", state="failing"}', values: '4x60 0x20'}
  - {series: 'proxy_operator_namespace_proxies{job="bad", instance="a", namespace="shop", state="available"}', values: '0x60 4x20'}
  - {series: 'proxy_operator_namespace_proxies{job="bad", instance="a", namespace="news", state="failing"}', values: '0x80'}
  - {series: 'proxy_operator_namespace_proxies{job="bad", instance="a", namespace="news", state="available"}', values: '16x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-one-left", instance="a", namespace="shop", state="failing"}', values: '3x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-one-left", instance="a", namespace="shop", state="available"}', values: '1x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-cordoned", instance="a", namespace="shop", state="failing"}', values: '0x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-cordoned", instance="a", namespace="shop", state="available"}', values: '0x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-starting", instance="a", namespace="shop", state="failing"}', values: '4x12 0x68'}
  - {series: 'proxy_operator_namespace_proxies{job="near-starting", instance="a", namespace="shop", state="available"}', values: '0x12 4x68'}
  - {series: 'proxy_operator_namespace_proxies{job="near-standby", instance="a", namespace="shop", state="failing"}', values: '0x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-standby", instance="a", namespace="shop", state="available"}', values: '4x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-standby", instance="b", namespace="shop", state="failing"}', values: '4x80'}
  - {series: 'proxy_operator_namespace_proxies{job="near-standby", instance="b", namespace="shop", state="available"}', values: '0x80'}
  alert_rule_test:
  - {alertname: EgressNamespaceDown, eval_time: 10m}
  - alertname: EgressNamespaceDown
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad, namespace: shop}
  - {alertname: EgressNamespaceDown, eval_time: 70m}
- name: EgressSharedCauseSuspected
  interval: 1m
  input_series:
  - {series: 'proxy_operator_healthcheck_shared_causes{job="bad", instance="a"}', values: '1x10 0x20'}
  - {series: 'proxy_operator_healthcheck_shared_causes{job="bad", instance="b"}', values: '0x30'}
  - {series: 'proxy_operator_healthcheck_shared_causes{job="near", instance="a"}', values: '0x30'}
  alert_rule_test:
  - {alertname: EgressSharedCauseSuspected, eval_time: 0m}
  - alertname: EgressSharedCauseSuspected
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressSharedCauseSuspected, eval_time: 20m}
- name: EgressJudgeUnreachable
  interval: 1m
  input_series:
  - {series: 'proxy_operator_healthcheck_judge_up{job="bad", instance="a"}', values: '0x25 1x25'}
  - {series: 'proxy_operator_healthcheck_judge_up{job="near", instance="a"}', values: '1x50'}
  - {series: 'proxy_operator_healthcheck_judge_up{job="near-flapping", instance="a"}', values: '0x13 1 0x11 1x25'}
  alert_rule_test:
  - {alertname: EgressJudgeUnreachable, eval_time: 10m}
  - alertname: EgressJudgeUnreachable
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressJudgeUnreachable, eval_time: 40m}
- name: EgressProbesLate
  interval: 1m
  input_series:
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="bad", instance="a", lane="fast"}', values: '31x15 0x30'}
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="bad", instance="a", lane="slow"}', values: '3x45'}
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="bad", instance="b", lane="fast"}', values: '0x45'}
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="near", instance="a", lane="slow"}', values: '30x45'}
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="near", instance="a", lane="fast"}', values: '29x45'}
  - {series: 'proxy_operator_healthcheck_delay_seconds{job="near", instance="b", lane="slow"}', values: '1x45'}
  alert_rule_test:
  - {alertname: EgressProbesLate, eval_time: 3m}
  - alertname: EgressProbesLate
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, lane: fast}
  - {alertname: EgressProbesLate, eval_time: 30m}
