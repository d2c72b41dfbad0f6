# Alerts for Budgets. Only the leader exports their metric.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: egress-proxies-budgets
  namespace: egress-proxies-system
  labels:
    app.kubernetes.io/name: egress-proxies-operator
spec:
  groups:
  - name: egress-proxies-budgets
    rules:
    # Spending never falls within a period, so there is nothing to wait for. The range bridges a change of leader.
    - alert: EgressBudgetNearlySpent
      expr: max by (job, namespace, budget) (max_over_time(proxy_operator_budget_spent_ratio[5m])) >= 0.8
      labels:
        severity: warning
      annotations:
        summary: At least 80% of a Budget is spent.
        description: Budget {{ $labels.namespace }}/{{ $labels.budget }} is {{ $value | humanizePercentage }} spent. At 100%, the traffic that it covers stops until its period ends.
        runbook_url: https://github.com/egress-proxies/egress-proxies-operator/blob/main/docs/runbooks/README.md#egressbudgetnearlyspent
