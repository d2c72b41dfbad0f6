# Alerts for providers, their backends and the reloading of configuration files. The staleness thresholds suit the default intervals.
# If you raise --drift-poll or --provider-check-interval above five minutes, raise the thresholds too.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-providers
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-providers
    rules:
    - alert: EgressProviderDown
      expr: max by (job, provider) (proxy_operator_provider_target_up) == 0
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: All backends of a provider are down.
        description: Provider {{ $labels.provider }} cannot create, replace or delete instances. Running proxies are still probed and leased. Check its ProviderHealth.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproviderdown
    - alert: EgressProviderTargetDown
      expr: max by (job, provider, target) (proxy_operator_provider_target_up) == 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: A backend of a provider is down.
        description: Backend {{ $labels.target }} of provider {{ $labels.provider }} is failing its check. Its ProviderHealth gives the reason.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressprovidertargetdown
    - alert: EgressProviderGateShut
      expr: max by (job, provider, cause) (proxy_operator_provider_gates_shut) > 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: The circuit breaker is open for a provider backend.
        description: Calls to {{ $value }} backends of provider {{ $labels.provider }} are paused ({{ $labels.cause }}), and their Proxies wait with ProviderUnavailable. Check credentials and connectivity.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressprovidergateshut
    - alert: EgressProviderConfigRefused
      expr: min by (job) (proxy_operator_provider_config_last_reload_successful) == 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The operator rejected all or part of the providers file.
        description: A replica is still using the previous configuration, or has started without the invalid providers. Its log names the error to fix.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproviderconfigrefused
    - alert: EgressTokenFileRefused
      expr: min by (job) (proxy_operator_token_file_last_reload_successful) == 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The operator cannot load the token file.
        description: A replica is still using the previous tokens, so new tokens are rejected and revoked ones still work. Its log names the error to fix.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egresstokenfilerefused
    # An entry that was removed has no series any more, but counters are still looked back at: hence what asks whether there is one.
    - alert: EgressProxiesUnmanaged
      expr: max by (job) (proxy_operator_proxies_unmanaged) > 0
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Proxies refer to a provider that is not configured.
        description: '{{ $value }} Managed Proxies name a provider that is missing or does not allow their namespace. Their instances cannot be created, replaced or deleted until you restore it.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproxiesunmanaged
    # The second part is for a provider whose first list has never succeeded, and the third for Kubernetes objects.
    - alert: EgressObservationStale
      expr: |
        time() - (max by (job, provider) (proxy_operator_observation_timestamp_seconds) > 0) > 600
        or
        sum by (job, provider) (increase(proxy_operator_observation_failures_total[15m])) >= 3
        unless
        max by (job, provider) (proxy_operator_observation_timestamp_seconds) > 0
        and
        max by (job, provider) (proxy_operator_observation_failures_total)
        or
        min by (job, kind) (proxy_operator_objects_unreadable_since_timestamp_seconds > 0)
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: A list of instances or of Kubernetes objects is out of date.
        description: The operator of {{ $labels.job }} has not listed the instances of a provider, or cannot read a kind of object, so changes go unnoticed. The label provider or kind says which. Check the ProviderHealth or the log.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressobservationstale
    - alert: EgressProviderChecksStale
      expr: time() - max by (job, provider) (proxy_operator_provider_check_timestamp_seconds) > 900
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: Health checks of a provider have stopped.
        description: Provider {{ $labels.provider }} was last checked {{ $value | humanizeDuration }} ago, so its reported health is out of date.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressproviderchecksstale
    - alert: EgressProviderErrors
      expr: |
        (
          sum by (job, provider) (increase(proxy_operator_provider_requests_total{result!~"ok|not_found"}[15m]))
          /
          sum by (job, provider) (increase(proxy_operator_provider_requests_total[15m]))
        ) > 0.25
        and
        sum by (job, provider) (increase(proxy_operator_provider_requests_total{result!~"ok|not_found"}[15m])) >= 20
        and
        max by (job, provider) (proxy_operator_provider_requests_total)
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Many calls to a provider are failing.
        description: '{{ $value | humanizePercentage }} of calls to provider {{ $labels.provider }} are failing. Check its ProviderHealth.'
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressprovidererrors
