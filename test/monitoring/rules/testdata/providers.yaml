# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressProviderDown
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_target_up{job="bad", instance="a", provider="kvm", target="h1"}', values: '0x15 1x30'}
  - {series: 'proxy_operator_provider_target_up{job="bad", instance="a", provider="kvm", target="h2"}', values: '0x45'}
  - {series: 'proxy_operator_provider_target_up{job="near", instance="a", provider="kvm", target="h1"}', values: '0x45'}
  - {series: 'proxy_operator_provider_target_up{job="near", instance="a", provider="kvm", target="h2"}', values: '1x45'}
  - {series: 'proxy_operator_provider_target_up{job="near-flapping", instance="a", provider="kvm", target="h1"}', values: '0x4 1 0x4 1 0x4 1x30'}
  alert_rule_test:
  - {alertname: EgressProviderDown, eval_time: 3m}
  - alertname: EgressProviderDown
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad, provider: kvm}
  - {alertname: EgressProviderDown, eval_time: 30m}
- name: EgressProviderTargetDown
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_target_up{job="bad", instance="a", provider="kvm", target="h1"}', values: '0x20 1x30'}
  - {series: 'proxy_operator_provider_target_up{job="bad", instance="a", provider="kvm", target="h2"}', values: '1x50'}
  - {series: 'proxy_operator_provider_target_up{job="near-flapping", instance="a", provider="kvm", target="h1"}', values: '0x8 1 0x8 1x40'}
  alert_rule_test:
  - {alertname: EgressProviderTargetDown, eval_time: 5m}
  - alertname: EgressProviderTargetDown
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: kvm, target: h1}
  - {alertname: EgressProviderTargetDown, eval_time: 40m}
- name: EgressProviderGateShut
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_gates_shut{job="bad", instance="a", provider="kvm", cause="denied"}', values: '1x20 0x30'}
  - {series: 'proxy_operator_provider_gates_shut{job="bad", instance="a", provider="kvm", cause="unreachable"}', values: '0x50'}
  - {series: 'proxy_operator_provider_gates_shut{job="bad", instance="b", provider="kvm", cause="denied"}', values: '0x50'}
  - {series: 'proxy_operator_provider_gates_shut{job="near-short", instance="a", provider="kvm", cause="unreachable"}', values: '2x8 0 2x8 0x40'}
  alert_rule_test:
  - {alertname: EgressProviderGateShut, eval_time: 5m}
  - alertname: EgressProviderGateShut
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: kvm, cause: denied}
  - {alertname: EgressProviderGateShut, eval_time: 40m}
- name: EgressProviderConfigRefused
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_config_last_reload_successful{job="bad", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_provider_config_last_reload_successful{job="bad", instance="b"}', values: '0x15 1x30'}
  - {series: 'proxy_operator_provider_config_last_reload_successful{job="near", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_provider_config_last_reload_successful{job="near", instance="b"}', values: '1x40'}
  - {series: 'proxy_operator_provider_config_last_reload_successful{job="near-short", instance="a"}', values: '0x4 1x40'}
  alert_rule_test:
  - {alertname: EgressProviderConfigRefused, eval_time: 3m}
  - alertname: EgressProviderConfigRefused
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressProviderConfigRefused, eval_time: 30m}
- name: EgressTokenFileRefused
  interval: 1m
  input_series:
  - {series: 'proxy_operator_token_file_last_reload_successful{job="bad", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_token_file_last_reload_successful{job="bad", instance="b"}', values: '0x15 1x30'}
  - {series: 'proxy_operator_token_file_last_reload_successful{job="near", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_token_file_last_reload_successful{job="near", instance="b"}', values: '1x40'}
  - {series: 'proxy_operator_token_file_last_reload_successful{job="near-short", instance="a"}', values: '0x4 1x40'}
  alert_rule_test:
  - {alertname: EgressTokenFileRefused, eval_time: 3m}
  - alertname: EgressTokenFileRefused
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressTokenFileRefused, eval_time: 30m}
- name: EgressProxiesUnmanaged
  interval: 1m
  input_series:
  - {series: 'proxy_operator_proxies_unmanaged{job="bad", instance="a"}', values: '3x25 0x30'}
  - {series: 'proxy_operator_proxies_unmanaged{job="bad", instance="b"}', values: '0x55'}
  - {series: 'proxy_operator_proxies_unmanaged{job="near", instance="a"}', values: '0x55'}
  - {series: 'proxy_operator_proxies_unmanaged{job="near-short", instance="a"}', values: '3x13 0x42'}
  alert_rule_test:
  - {alertname: EgressProxiesUnmanaged, eval_time: 10m}
  - alertname: EgressProxiesUnmanaged
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressProxiesUnmanaged, eval_time: 40m}
- name: EgressObservationStale
  interval: 1m
  input_series:
  - {series: 'proxy_operator_observation_timestamp_seconds{job="bad", instance="a", provider="gcp"}', values: '60x30 1920+60x30'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="bad", instance="b", provider="gcp"}', values: '0x60'}
  - {series: 'proxy_operator_observation_failures_total{job="bad-never", instance="a", provider="gcp"}', values: '0+0.3x30 9x30'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="bad-never", instance="a", provider="gcp"}', values: '0x30 1920+60x30'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="near", instance="a", provider="gcp"}', values: '_x9 0+60x60'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="near", instance="b", provider="gcp"}', values: '0x60'}
  - {series: 'proxy_operator_observation_failures_total{job="near-fails-now-and-then", instance="a", provider="gcp"}', values: '0+1x60'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="near-fails-now-and-then", instance="a", provider="gcp"}', values: '60+60x60'}
  - {series: 'proxy_operator_observation_failures_total{job="near-fresh", instance="a", provider="gcp"}', values: '0x20 2x40'}
  - {series: 'proxy_operator_observation_failures_total{job="near-removed", instance="a", provider="gcp"}', values: '0+1x17 stale'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="near-removed", instance="a", provider="gcp"}', values: '60+60x17 stale'}
  - {series: 'proxy_operator_observation_timestamp_seconds{job="near-nobody-leads", instance="a", provider="gcp"}', values: '0x60'}
  - {series: 'proxy_operator_objects_unreadable_since_timestamp_seconds{job="bad-secrets", instance="a", kind="Secret"}', values: '0x14 900x15 0x30'}
  - {series: 'proxy_operator_objects_unreadable_since_timestamp_seconds{job="bad-secrets", instance="b", kind="Secret"}', values: '0x60'}
  - {series: 'proxy_operator_objects_unreadable_since_timestamp_seconds{job="near-short-outage", instance="a", kind="Proxy"}', values: '0x22 1380x3 0x35'}
  alert_rule_test:
  - {alertname: EgressObservationStale, eval_time: 13m}
  - alertname: EgressObservationStale
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp}
    - exp_labels: {severity: warning, job: bad-never, provider: gcp}
    - exp_labels: {severity: warning, job: bad-secrets, kind: Secret}
  - {alertname: EgressObservationStale, eval_time: 45m}
- name: EgressProviderChecksStale
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_check_timestamp_seconds{job="bad", instance="a", provider="gcp", target="p"}', values: '600x40 2520+60x30'}
  - {series: 'proxy_operator_provider_check_timestamp_seconds{job="near", instance="a", provider="gcp", target="p"}', values: '_x14 0+60x60'}
  - {series: 'proxy_operator_provider_check_timestamp_seconds{job="near", instance="a", provider="gcp", target="another"}', values: '60x70'}
  - {series: 'proxy_operator_provider_check_timestamp_seconds{job="bad", instance="a", provider="gcp", target="another"}', values: '600x40 2520+60x30'}
  alert_rule_test:
  - {alertname: EgressProviderChecksStale, eval_time: 27m}
  - alertname: EgressProviderChecksStale
    eval_time: 32m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp}
  - {alertname: EgressProviderChecksStale, eval_time: 50m}
- name: EgressProviderErrors
  interval: 1m
  input_series:
  - {series: 'proxy_operator_provider_requests_total{job="bad", instance="a", provider="gcp", op="get", result="transient"}', values: '0+1x50 50x60'}
  - {series: 'proxy_operator_provider_requests_total{job="bad", instance="a", provider="gcp", op="get", result="denied"}', values: '0+1x50 50x60'}
  - {series: 'proxy_operator_provider_requests_total{job="bad", instance="a", provider="gcp", op="get", result="ok"}', values: '0+3x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-not-found", instance="a", provider="gcp", op="get", result="not_found"}', values: '0+8x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-not-found", instance="a", provider="gcp", op="get", result="ok"}', values: '0+1x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-share", instance="a", provider="gcp", op="get", result="transient"}', values: '0+2x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-share", instance="a", provider="gcp", op="get", result="ok"}', values: '0+8x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-few", instance="a", provider="gcp", op="get", result="transient"}', values: '0+1x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-not-found", instance="a", provider="gcp", op="get", result="transient"}', values: '0+2x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-few", instance="a", provider="gcp", op="get", result="ok"}', values: '0+1x110'}
  - {series: 'proxy_operator_provider_requests_total{job="near-few", instance="a", provider="gcp", op="get", result="not_found"}', values: '0+1x110'}
  alert_rule_test:
  - {alertname: EgressProviderErrors, eval_time: 15m}
  - alertname: EgressProviderErrors
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp}
  - {alertname: EgressProviderErrors, eval_time: 80m}
