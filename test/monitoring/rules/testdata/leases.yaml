# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… stay just below the threshold or only
# resemble the symptom, and must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressPoolStarved
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_no_match_total{job="bad", instance="a", cause="at_capacity"}', values: '0+2x40 80x60'}
  - {series: 'proxy_operator_lease_no_match_total{job="bad", instance="a", cause="cooldown"}', values: '0+1x40 40x60'}
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="no_match"}', values: '0+3x40 120x60'}
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="granted"}', values: '0+7x100'}
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="invalid"}', values: '0+90x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-share", instance="a", cause="at_capacity"}', values: '0+19x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-share", instance="a", outcome="no_match"}', values: '0+19x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-share", instance="a", outcome="granted"}', values: '0+81x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-few", instance="a", cause="at_capacity"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-few", instance="a", outcome="no_match"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-few", instance="a", outcome="granted"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-nothing-matches", instance="a", cause="no_proxy"}', values: '0+30x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-nothing-matches", instance="a", outcome="no_match"}', values: '0+30x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-nothing-matches", instance="a", outcome="granted"}', values: '0+10x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-share-but-for-mistakes", instance="a", cause="at_capacity"}', values: '0+2x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-share-but-for-mistakes", instance="a", cause="no_proxy"}', values: '0+20x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-share-but-for-mistakes", instance="a", outcome="no_match"}', values: '0+22x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-share-but-for-mistakes", instance="a", outcome="granted"}', values: '0+80x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-few-but-for-mistakes", instance="a", cause="at_capacity"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-few-but-for-mistakes", instance="a", cause="no_proxy"}', values: '0+3x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-few-but-for-mistakes", instance="a", outcome="no_match"}', values: '0+4x100'}
  alert_rule_test:
  - {alertname: EgressPoolStarved, eval_time: 12m}
  - alertname: EgressPoolStarved
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressPoolStarved, eval_time: 60m}
- name: EgressNoGateway
  interval: 1m
  input_series:
  - {series: 'proxy_operator_gateways_connected{job="bad", instance="a"}', values: '2x4 0x5 2x10'}
  - {series: 'proxy_operator_gateways_connected{job="near-one-left", instance="a"}', values: '2x4 1x15'}
  - {series: 'proxy_operator_gateways_connected{job="near-new-leader", instance="a"}', values: '2x6 stale'}
  - {series: 'proxy_operator_gateways_connected{job="near-new-leader", instance="b"}', values: '_x7 0 2x12'}
  alert_rule_test:
  - {alertname: EgressNoGateway, eval_time: 6m}
  - alertname: EgressNoGateway
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressNoGateway, eval_time: 11m}
- name: EgressNothingOnOffer
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="free"}', values: '0x12 3x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="at_capacity"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="cooling"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="unoffered"}', values: '1x12 0x30'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="free"}', values: '5x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="at_capacity"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="cooling"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="unoffered"}', values: '0x40'}
  - {series: 'proxy_operator_leader{job="near", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_proxies{job="near", instance="a", state="free"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near", instance="a", state="at_capacity"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near", instance="a", state="cooling"}', values: '1x40'}
  - {series: 'proxy_operator_lease_proxies{job="near", instance="a", state="unoffered"}', values: '4x40'}
  - {series: 'proxy_operator_leader{job="near-empty", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-empty", instance="a", state="free"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-empty", instance="a", state="at_capacity"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-empty", instance="a", state="cooling"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-empty", instance="a", state="unoffered"}', values: '0x40'}
  - {series: 'proxy_operator_leader{job="near-full", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-full", instance="a", state="free"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-full", instance="a", state="at_capacity"}', values: '3x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-full", instance="a", state="cooling"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-full", instance="a", state="unoffered"}', values: '4x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-free", instance="a", state="free"}', values: '3x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-free", instance="a", state="at_capacity"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-free", instance="a", state="cooling"}', values: '0x40'}
  - {series: 'proxy_operator_lease_proxies{job="near-free", instance="a", state="unoffered"}', values: '4x40'}
  - {series: 'proxy_operator_leader{job="near-free", instance="a"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EgressNothingOnOffer, eval_time: 4m}
  - alertname: EgressNothingOnOffer
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressNothingOnOffer, eval_time: 20m}
- name: EgressPoolNearlyFull
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad", instance="a"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="free"}', values: '1x30 5x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="at_capacity"}', values: '16x30 12x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="cooling"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="a", state="unoffered"}', values: '7x60'}
  - {series: 'proxy_operator_leader{job="bad", instance="b"}', values: '0x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="free"}', values: '11x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="at_capacity"}', values: '0x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="cooling"}', values: '0x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad", instance="b", state="unoffered"}', values: '0x60'}
  - {series: 'proxy_operator_leader{job="near-share", instance="a"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="free"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="at_capacity"}', values: '8x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="cooling"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-share", instance="a", state="unoffered"}', values: '90x60'}
  - {series: 'proxy_operator_leader{job="near-small", instance="a"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-small", instance="a", state="free"}', values: '0x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-small", instance="a", state="at_capacity"}', values: '9x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-small", instance="a", state="cooling"}', values: '0x60'}
  - {series: 'proxy_operator_lease_proxies{job="near-small", instance="a", state="unoffered"}', values: '90x60'}
  - {series: 'proxy_operator_leader{job="bad-ten", instance="a"}', values: '1x30 1x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad-ten", instance="a", state="free"}', values: '0x30 5x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad-ten", instance="a", state="at_capacity"}', values: '9x30 4x30'}
  - {series: 'proxy_operator_lease_proxies{job="bad-ten", instance="a", state="cooling"}', values: '1x60'}
  - {series: 'proxy_operator_lease_proxies{job="bad-ten", instance="a", state="unoffered"}', values: '0x60'}
  alert_rule_test:
  - {alertname: EgressPoolNearlyFull, eval_time: 10m}
  - alertname: EgressPoolNearlyFull
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
    - exp_labels: {severity: warning, job: bad-ten}
  - {alertname: EgressPoolNearlyFull, eval_time: 40m}
- name: EgressLeaseMatchesNothing
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_no_match_total{job="bad", instance="a", cause="no_proxy"}', values: '0+2x40 80x60'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-few", instance="a", cause="no_proxy"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_no_match_total{job="near-cause", instance="a", cause="at_capacity"}', values: '0+9x100'}
  alert_rule_test:
  - {alertname: EgressLeaseMatchesNothing, eval_time: 20m}
  - alertname: EgressLeaseMatchesNothing
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressLeaseMatchesNothing, eval_time: 70m}
- name: EgressBanWave
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_reports_total{job="bad", instance="a", result="banned"}', values: '0+1x40 40x60'}
  - {series: 'proxy_operator_lease_reports_total{job="bad", instance="a", result="rate_limited"}', values: '0+1x40 40x60'}
  - {series: 'proxy_operator_lease_reports_total{job="bad", instance="a", result="ok"}', values: '0+3x100'}
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="granted"}', values: '0+6x100'}
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="no_match"}', values: '0+60x100'}
  - {series: 'proxy_operator_lease_reports_total{job="near-only-bans-told", instance="a", result="banned"}', values: '0+2x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-only-bans-told", instance="a", outcome="granted"}', values: '0+10x100'}
  - {series: 'proxy_operator_lease_reports_total{job="near-long-leases", instance="a", result="banned"}', values: '0+2x100'}
  - {series: 'proxy_operator_lease_reports_total{job="near-long-leases", instance="a", result="ok"}', values: '0+9x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-long-leases", instance="a", outcome="granted"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_reports_total{job="near-few", instance="a", result="banned"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-few", instance="a", outcome="granted"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_requests_total{job="near-long-leases", instance="a", outcome="no_match"}', values: '0+60x100'}
  - {series: 'proxy_operator_lease_reports_total{job="near-few", instance="a", result="ok"}', values: '0+1x100'}
  alert_rule_test:
  - {alertname: EgressBanWave, eval_time: 12m}
  - alertname: EgressBanWave
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressBanWave, eval_time: 70m}
- name: EgressLeaseSlow
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="bad", instance="a", wait="false", le="0.128"}', values: '0+9x40 375+14.9x60'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="bad", instance="a", wait="false", le="0.256"}', values: '0+14.5x40 595+15x60'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="bad", instance="a", wait="false", le="0.512"}', values: '0+15x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="bad", instance="a", wait="false", le="+Inf"}', values: '0+15x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_count{job="bad", instance="a", wait="false"}', values: '0+15x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="false", le="0.128"}', values: '0+98x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="false", le="0.256"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="false", le="+Inf"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_count{job="near-fast", instance="a", wait="false"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="true", le="0.256"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="true", le="32"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-fast", instance="a", wait="true", le="+Inf"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_count{job="near-fast", instance="a", wait="true"}', values: '0+100x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-few", instance="a", wait="false", le="0.256"}', values: '0+1x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-few", instance="a", wait="false", le="0.512"}', values: '0+9x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_bucket{job="near-few", instance="a", wait="false", le="+Inf"}', values: '0+9x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_count{job="near-few", instance="a", wait="false"}', values: '0+9x100'}
  - {series: 'proxy_operator_lease_request_duration_seconds_count{job="near-few", instance="a", wait="true"}', values: '0+90x100'}
  alert_rule_test:
  - {alertname: EgressLeaseSlow, eval_time: 12m}
  - alertname: EgressLeaseSlow
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressLeaseSlow, eval_time: 70m}
- name: EgressLeaseOverloaded
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_requests_total{job="bad", instance="a", outcome="overloaded"}', values: '0+0.8x30 24x40'}
  - {series: 'proxy_operator_lease_requests_total{job="near-few", instance="a", outcome="overloaded"}', values: '0x5 4x60'}
  - {series: 'proxy_operator_lease_requests_total{job="near-outcome", instance="a", outcome="no_match"}', values: '0+50x70'}
  alert_rule_test:
  - {alertname: EgressLeaseOverloaded, eval_time: 8m}
  - alertname: EgressLeaseOverloaded
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressLeaseOverloaded, eval_time: 50m}
- name: EgressWaitersPileUp
  interval: 1m
  input_series:
  - {series: 'proxy_operator_lease_requests_waiting{job="bad", instance="a"}', values: '30x20 0x40'}
  - {series: 'proxy_operator_leases_active{job="bad", instance="a"}', values: '40x60'}
  - {series: 'proxy_operator_lease_requests_waiting{job="bad", instance="b"}', values: '0x60'}
  - {series: 'proxy_operator_leases_active{job="bad", instance="b"}', values: '0x60'}
  - {series: 'proxy_operator_lease_requests_waiting{job="near-share", instance="a"}', values: '30x60'}
  - {series: 'proxy_operator_leases_active{job="near-share", instance="a"}', values: '70x60'}
  - {series: 'proxy_operator_lease_requests_waiting{job="near-few", instance="a"}', values: '15x60'}
  - {series: 'proxy_operator_leases_active{job="near-few", instance="a"}', values: '5x60'}
  - {series: 'proxy_operator_lease_requests_waiting{job="near-few", instance="b"}', values: '15x60'}
  - {series: 'proxy_operator_leases_active{job="near-few", instance="b"}', values: '0x60'}
  alert_rule_test:
  - {alertname: EgressWaitersPileUp, eval_time: 5m}
  - alertname: EgressWaitersPileUp
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad}
  - {alertname: EgressWaitersPileUp, eval_time: 30m}
- name: EgressDiscoveryErrors
  interval: 1m
  input_series:
  - {series: 'proxy_operator_discovery_requests_total{job="bad", instance="a", route="POST /v1/leases", code="503"}', values: '0+3x40 120x60'}
  - {series: 'proxy_operator_discovery_requests_total{job="bad", instance="a", route="POST /v1/leases", code="201"}', values: '0+37x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-share", instance="a", route="POST /v1/leases", code="500"}', values: '0+3x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-share", instance="a", route="POST /v1/leases", code="201"}', values: '0+97x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-few", instance="a", route="POST /v1/leases", code="500"}', values: '0+1x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-few", instance="a", route="POST /v1/leases", code="200"}', values: '0+1x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-409", instance="a", route="POST /v1/leases", code="409"}', values: '0+50x100'}
  - {series: 'proxy_operator_discovery_requests_total{job="near-409", instance="a", route="POST /v1/leases", code="201"}', values: '0+1x100'}
  alert_rule_test:
  - {alertname: EgressDiscoveryErrors, eval_time: 9m}
  - alertname: EgressDiscoveryErrors
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: critical, job: bad}
  - {alertname: EgressDiscoveryErrors, eval_time: 60m}
- name: EgressDiscoveryConnectionsHigh
  interval: 1m
  input_series:
  - {series: 'proxy_operator_discovery_connections{job="bad", instance="a"}', values: '3600x20 30x40'}
  - {series: 'proxy_operator_discovery_connections{job="bad", instance="b"}', values: '100x60'}
  - {series: 'proxy_operator_discovery_connections{job="near", instance="a"}', values: '3500x60'}
  alert_rule_test:
  - {alertname: EgressDiscoveryConnectionsHigh, eval_time: 5m}
  - alertname: EgressDiscoveryConnectionsHigh
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, instance: a}
  - {alertname: EgressDiscoveryConnectionsHigh, eval_time: 30m}
- name: EgressLeaseStoreFailing
  interval: 1m
  input_series:
  - {series: 'proxy_operator_leader{job="bad-down", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_up{job="bad-down", instance="a"}', values: '1x9 0x9 1x20'}
  - {series: 'proxy_operator_leader{job="bad-lost", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_up{job="bad-lost", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_lost_timestamp_seconds{job="bad-lost", instance="a"}', values: '0x9 600x30'}
  - {series: 'proxy_operator_leader{job="near-brief", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_up{job="near-brief", instance="a"}', values: '1x11 0 0 1x26'}
  - {series: 'proxy_operator_leader{job="near-standby", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_up{job="near-standby", instance="a"}', values: '1x40'}
  - {series: 'proxy_operator_lease_store_lost_timestamp_seconds{job="near-standby", instance="a"}', values: '0x40'}
  - {series: 'proxy_operator_leader{job="near-standby", instance="b"}', values: '0x40'}
  - {series: 'proxy_operator_lease_store_up{job="near-standby", instance="b"}', values: '0x40'}
  - {series: 'proxy_operator_leader{job="near-no-leader", instance="a"}', values: '0x40'}
  - {series: 'proxy_operator_lease_store_up{job="near-no-leader", instance="a"}', values: '0x40'}
  - {series: 'proxy_operator_leader{job="near-memory", instance="a"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EgressLeaseStoreFailing, eval_time: 11m}
  - alertname: EgressLeaseStoreFailing
    eval_time: 13m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad-down}
    - exp_labels: {severity: warning, job: bad-lost}
  - {alertname: EgressLeaseStoreFailing, eval_time: 26m}
