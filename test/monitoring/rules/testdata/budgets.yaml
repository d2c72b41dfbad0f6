# Unit tests for promtool. Jobs named bad… show the symptom and then recover. Jobs named near… must never fire.
rule_files: [rules/*.yaml]
evaluation_interval: 1m
tests:
- name: EgressBudgetNearlySpent
  interval: 1m
  input_series:
  - {series: 'proxy_operator_budget_spent_ratio{job="bad", instance="a", namespace="crawl", budget="acme"}', values: '0.5x9 0.8x19 0x20'}
  # No replica leads at 20m.
  - {series: 'proxy_operator_budget_spent_ratio{job="bad-takeover", instance="a", namespace="crawl", budget="acme"}', values: '0.5x9 1.01x8 stale'}
  - {series: 'proxy_operator_budget_spent_ratio{job="bad-takeover", instance="b", namespace="crawl", budget="acme"}', values: '_x21 1.01x8 0x20'}
  - {series: 'proxy_operator_budget_spent_ratio{job="near", instance="a", namespace="crawl", budget="acme"}', values: '0.79x50'}
  alert_rule_test:
  - {alertname: EgressBudgetNearlySpent, eval_time: 5m}
  - alertname: EgressBudgetNearlySpent
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: bad, namespace: crawl, budget: acme}
    - exp_labels: {severity: warning, job: bad-takeover, namespace: crawl, budget: acme}
  - {alertname: EgressBudgetNearlySpent, eval_time: 40m}
