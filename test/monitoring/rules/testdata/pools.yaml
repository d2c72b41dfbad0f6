# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressProxyPoolDegraded
  interval: 1m
  input_series:
  - {series: 'proxy_operator_pool_members{job="bad", instance="a", namespace="crawl", pool="de", state="desired"}', values: '5x60'}
  - {series: 'proxy_operator_pool_members{job="bad", instance="a", namespace="crawl", pool="de", state="ready"}', values: '4x30 5x30'}
  - {series: 'proxy_operator_pool_members{job="near-large", instance="a", namespace="crawl", pool="de", state="desired"}', values: '100x60'}
  - {series: 'proxy_operator_pool_members{job="near-large", instance="a", namespace="crawl", pool="de", state="ready"}', values: '90x60'}
  - {series: 'proxy_operator_pool_members{job="near-starting", instance="a", namespace="crawl", pool="de", state="desired"}', values: '0x9 5x50'}
  - {series: 'proxy_operator_pool_members{job="near-starting", instance="a", namespace="crawl", pool="de", state="ready"}', values: '0x27 5x32'}
  - {series: 'proxy_operator_pool_members{job="near-zero", instance="a", namespace="crawl", pool="de", state="desired"}', values: '0x60'}
  - {series: 'proxy_operator_pool_members{job="near-zero", instance="a", namespace="crawl", pool="de", state="ready"}', values: '0x60'}
  alert_rule_test:
  - {alertname: EgressProxyPoolDegraded, eval_time: 15m}
  - alertname: EgressProxyPoolDegraded
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, namespace: crawl, pool: de}
  - {alertname: EgressProxyPoolDegraded, eval_time: 40m}
- name: EgressProxyPoolRolloutStalled
  interval: 1m
  input_series:
  - {series: 'proxy_operator_pool_members{job="bad", instance="a", namespace="crawl", pool="de", state="current"}', values: '5x50 4x30'}
  - {series: 'proxy_operator_pool_members{job="bad", instance="a", namespace="crawl", pool="de", state="updated"}', values: '1x50 4x30'}
  # Its new member is deleted and created again.
  - {series: 'proxy_operator_pool_members{job="bad-retrying", instance="a", namespace="crawl", pool="de", state="current"}', values: '5x9 4x4 5x9 4x4 5x20 4x30'}
  - {series: 'proxy_operator_pool_members{job="bad-retrying", instance="a", namespace="crawl", pool="de", state="updated"}', values: '1x9 0x4 1x9 0x4 1x20 4x30'}
  - {series: 'proxy_operator_pool_members{job="near-slow", instance="a", namespace="crawl", pool="de", state="current"}', values: '9x80'}
  - {series: 'proxy_operator_pool_members{job="near-slow", instance="a", namespace="crawl", pool="de", state="updated"}', values: '1x19 2x19 3x19 4x20'}
  - {series: 'proxy_operator_pool_members{job="near-zero", instance="a", namespace="crawl", pool="de", state="current"}', values: '0x80'}
  - {series: 'proxy_operator_pool_members{job="near-zero", instance="a", namespace="crawl", pool="de", state="updated"}', values: '0x80'}
  alert_rule_test:
  - {alertname: EgressProxyPoolRolloutStalled, eval_time: 25m}
  - alertname: EgressProxyPoolRolloutStalled
    eval_time: 45m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, namespace: crawl, pool: de}
    - exp_labels: {severity: warning, job: bad-retrying, namespace: crawl, pool: de}
  - {alertname: EgressProxyPoolRolloutStalled, eval_time: 70m}
- name: EgressProxyPoolRotationBlocked
  interval: 1m
  input_series:
  - {series: 'proxy_operator_pool_condition{job="bad", instance="a", namespace="crawl", pool="de", condition="RotationBlocked", status="True", reason="BudgetExhausted"}', values: '1x14 stale _ 1x30 stale'}
  - {series: 'proxy_operator_pool_condition{job="near-brief", instance="a", namespace="crawl", pool="de", condition="RotationBlocked", status="True", reason="ExitsRepeat"}', values: '1x19 stale'}
  - {series: 'proxy_operator_pool_condition{job="near-not-blocked", instance="a", namespace="crawl", pool="de", condition="RotationBlocked", status="False", reason="NotBlocked"}', values: '1x70'}
  - {series: 'proxy_operator_pool_condition{job="near-zero", instance="a", namespace="crawl", pool="de", condition="Ready", status="True", reason="ScaledToZero"}', values: '1x70'}
  alert_rule_test:
  - {alertname: EgressProxyPoolRotationBlocked, eval_time: 25m}
  - alertname: EgressProxyPoolRotationBlocked
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, namespace: crawl, pool: de, reason: BudgetExhausted}
  - {alertname: EgressProxyPoolRotationBlocked, eval_time: 60m}
