# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressReconcileErrors
  interval: 1m
  input_series:
  - {series: 'proxy_operator_reconcile_passes_total{job="bad", instance="a", seen="running", result="error"}', values: '0+1x50 50x60'}
  - {series: 'proxy_operator_reconcile_passes_total{job="bad", instance="a", seen="running", result="ok"}', values: '0+9x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-share", instance="a", seen="running", result="error"}', values: '0+1x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-share", instance="a", seen="running", result="ok"}', values: '0+24x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-few", instance="a", seen="running", result="error"}', values: '0+0.5x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-few", instance="a", seen="running", result="ok"}', values: '0+1x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-dropped", instance="a", seen="running", result="dropped"}', values: '0+5x110'}
  - {series: 'proxy_operator_reconcile_passes_total{job="near-dropped", instance="a", seen="running", result="ok"}', values: '0+5x110'}
  alert_rule_test:
  - {alertname: EgressReconcileErrors, eval_time: 10m}
  - alertname: EgressReconcileErrors
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressReconcileErrors, eval_time: 80m}
- name: EgressBackendFailures
  interval: 1m
  input_series:
  - {series: 'proxy_operator_reconcile_failures_total{job="bad", instance="a", provider="kvm", reason="QuotaExceeded"}', values: '0+0.5x60 30x60'}
  - {series: 'proxy_operator_reconcile_failures_total{job="bad", instance="a", provider="gcp", reason="QuotaExceeded"}', values: '0+0.1x120'}
  - {series: 'proxy_operator_reconcile_failures_total{job="near", instance="a", provider="kvm", reason="QuotaExceeded"}', values: '0+0.3x120'}
  - {series: 'proxy_operator_reconcile_failures_total{job="near-gate", instance="a", provider="kvm", reason="ProviderUnavailable"}', values: '0+9x110'}
  alert_rule_test:
  - {alertname: EgressBackendFailures, eval_time: 27m}
  - alertname: EgressBackendFailures
    eval_time: 50m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: kvm, reason: QuotaExceeded}
  - {alertname: EgressBackendFailures, eval_time: 100m}
- name: EgressProxiesNotProvisioned
  interval: 1m
  input_series:
  - {series: 'proxy_operator_proxies_not_provisioned{job="bad", instance="a", reason="QuotaExceeded"}', values: '1x45 0x45'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="bad", instance="b", reason="QuotaExceeded"}', values: '1x45 0x45'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="bad", instance="a", reason="Provisioning"}', values: '9x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near", instance="a", reason="Provisioning"}', values: '50x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near", instance="a", reason="Draining"}', values: '50x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near", instance="a", reason="Replacing"}', values: '50x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near", instance="a", reason="Deleting"}', values: '50x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near", instance="a", reason="Unobserved"}', values: '50x90'}
  - {series: 'proxy_operator_proxies_not_provisioned{job="near-short", instance="a", reason="PermanentError"}', values: '2x25 0 2x20 0x40'}
  alert_rule_test:
  - {alertname: EgressProxiesNotProvisioned, eval_time: 20m}
  - alertname: EgressProxiesNotProvisioned
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, reason: QuotaExceeded}
  - {alertname: EgressProxiesNotProvisioned, eval_time: 70m}
- name: EgressQueueStarved
  interval: 1m
  input_series:
  - {series: 'workqueue_depth{job="bad", instance="a", name="proxy", controller="proxy", priority="-100"}', values: '0x4 1x40 0x50'}
  - {series: 'controller_runtime_active_workers{job="bad", instance="a", controller="proxy"}', values: '2x4 10x90'}
  - {series: 'controller_runtime_max_concurrent_reconciles{job="bad", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'proxy_operator_build_info{job="bad", instance="a", version="v1"}', values: '1x90'}
  - {series: 'workqueue_depth{job="bad", instance="a", name="proxy", controller="proxy", priority="0"}', values: '4x4 0x4 4x4 0x4 4x4 0x4 4x4 0x4 4x4 0x50'}
  - {series: 'workqueue_depth{job="near-emptied", instance="a", name="proxy", controller="proxy", priority="-100"}', values: '5x8 0 5x8 0 5x8 0x70'}
  - {series: 'controller_runtime_active_workers{job="near-emptied", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'controller_runtime_max_concurrent_reconciles{job="near-emptied", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'proxy_operator_build_info{job="near-emptied", instance="a", version="v1"}', values: '1x90'}
  - {series: 'workqueue_depth{job="near-idle-worker", instance="a", name="proxy", controller="proxy", priority="-100"}', values: '5x90'}
  - {series: 'controller_runtime_active_workers{job="near-idle-worker", instance="a", controller="proxy"}', values: '10x8 9 10x8 9 10x8 9 10x8 9x60'}
  - {series: 'controller_runtime_max_concurrent_reconciles{job="near-idle-worker", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'proxy_operator_build_info{job="near-idle-worker", instance="a", version="v1"}', values: '1x90'}
  - {series: 'workqueue_depth{job="near-another-operator", instance="a", name="proxy", controller="proxy", priority="-100"}', values: '5x90'}
  - {series: 'controller_runtime_active_workers{job="near-another-operator", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'controller_runtime_max_concurrent_reconciles{job="near-another-operator", instance="a", controller="proxy"}', values: '10x90'}
  - {series: 'workqueue_depth{job="near-pool-controller", instance="a", name="pool", controller="pool", priority="-100"}', values: '5x90'}
  - {series: 'controller_runtime_active_workers{job="near-pool-controller", instance="a", controller="pool"}', values: '10x90'}
  - {series: 'controller_runtime_max_concurrent_reconciles{job="near-pool-controller", instance="a", controller="pool"}', values: '10x90'}
  - {series: 'proxy_operator_build_info{job="near-pool-controller", instance="a", version="v1"}', values: '1x100'}
  alert_rule_test:
  - {alertname: EgressQueueStarved, eval_time: 5m}
  - alertname: EgressQueueStarved
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, controller: proxy, priority: "-100"}
  - {alertname: EgressQueueStarved, eval_time: 60m}
- name: EgressQueueSlow
  interval: 1m
  input_series:
  - {series: 'workqueue_queue_duration_seconds_bucket{job="bad", instance="a", name="proxy", controller="proxy", le="10"}', values: '0+4.9x40 201+5x60'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="bad", instance="a", name="proxy", controller="proxy", le="100"}', values: '0+5x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="bad", instance="a", name="proxy", controller="proxy", le="+Inf"}', values: '0+5x100'}
  - {series: 'workqueue_queue_duration_seconds_count{job="bad", instance="a", name="proxy", controller="proxy"}', values: '0+5x100'}
  - {series: 'proxy_operator_build_info{job="bad", instance="a", version="v1"}', values: '1x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-fast", instance="a", name="proxy", controller="proxy", le="10"}', values: '0+98.9x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-fast", instance="a", name="proxy", controller="proxy", le="100"}', values: '0+100x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-fast", instance="a", name="proxy", controller="proxy", le="+Inf"}', values: '0+100x100'}
  - {series: 'workqueue_queue_duration_seconds_count{job="near-fast", instance="a", name="proxy", controller="proxy"}', values: '0+100x100'}
  - {series: 'proxy_operator_build_info{job="near-fast", instance="a", version="v1"}', values: '1x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-few", instance="a", name="proxy", controller="proxy", le="10"}', values: '0+0x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-few", instance="a", name="proxy", controller="proxy", le="100"}', values: '0+2x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-few", instance="a", name="proxy", controller="proxy", le="+Inf"}', values: '0+2x100'}
  - {series: 'workqueue_queue_duration_seconds_count{job="near-few", instance="a", name="proxy", controller="proxy"}', values: '0+2x100'}
  - {series: 'proxy_operator_build_info{job="near-few", instance="a", version="v1"}', values: '1x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-another-operator", instance="a", name="proxy", controller="proxy", le="10"}', values: '0+0x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-another-operator", instance="a", name="proxy", controller="proxy", le="100"}', values: '0+10x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-another-operator", instance="a", name="proxy", controller="proxy", le="+Inf"}', values: '0+10x100'}
  - {series: 'workqueue_queue_duration_seconds_count{job="near-another-operator", instance="a", name="proxy", controller="proxy"}', values: '0+10x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-pool-controller", instance="a", name="pool", controller="pool", le="10"}', values: '0+0x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-pool-controller", instance="a", name="pool", controller="pool", le="100"}', values: '0+10x100'}
  - {series: 'workqueue_queue_duration_seconds_bucket{job="near-pool-controller", instance="a", name="pool", controller="pool", le="+Inf"}', values: '0+10x100'}
  - {series: 'workqueue_queue_duration_seconds_count{job="near-pool-controller", instance="a", name="pool", controller="pool"}', values: '0+10x100'}
  - {series: 'proxy_operator_build_info{job="near-pool-controller", instance="a", version="v1"}', values: '1x100'}
  alert_rule_test:
  - {alertname: EgressQueueSlow, eval_time: 11m}
  - alertname: EgressQueueSlow
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, controller: proxy}
  - {alertname: EgressQueueSlow, eval_time: 70m}
- name: EgressInstancesLost
  interval: 1m
  input_series:
  - {series: 'proxy_operator_instances_lost_total{job="bad", instance="a", provider="gcp"}', values: '0x40 1+1x4 5x66'}
  - {series: 'proxy_operator_observed_instances{job="bad", instance="a", provider="gcp"}', values: '60x110'}
  - {series: 'proxy_operator_observed_instances{job="bad", instance="b", provider="gcp"}', values: '60x110'}
  - {series: 'proxy_operator_instances_lost_total{job="bad-all-at-once", instance="a", provider="gcp"}', values: '_x44 10x66'}
  - {series: 'proxy_operator_observed_instances{job="bad-all-at-once", instance="a", provider="gcp"}', values: '10x44 0x66'}
  - {series: 'proxy_operator_instances_lost_total{job="near-few", instance="a", provider="gcp"}', values: '0x40 2x70'}
  - {series: 'proxy_operator_observed_instances{job="near-few", instance="a", provider="gcp"}', values: '10x110'}
  - {series: 'proxy_operator_instances_lost_total{job="near-share", instance="a", provider="gcp"}', values: '0x40 9x70'}
  - {series: 'proxy_operator_observed_instances{job="near-share", instance="a", provider="gcp"}', values: '200x44 180x66'}
  - {series: 'proxy_operator_instances_lost_total{job="near-old", instance="a", provider="gcp"}', values: '7x110'}
  - {series: 'proxy_operator_observed_instances{job="near-old", instance="a", provider="gcp"}', values: '9x110'}
  alert_rule_test:
  - {alertname: EgressInstancesLost, eval_time: 35m}
  - alertname: EgressInstancesLost
    eval_time: 52m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, provider: gcp}
    - exp_labels: {severity: warning, job: bad-all-at-once, provider: gcp}
  - {alertname: EgressInstancesLost, eval_time: 95m}
