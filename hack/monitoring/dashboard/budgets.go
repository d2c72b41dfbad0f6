package dashboard

func budgets() Row {
	return Row{Title: "Budgets", Panels: []Panel{
		one("Spent share, by Budget", "percentunit", `topk(10, max by (namespace, budget) (proxy_operator_budget_spent_ratio{@}))`, "{{namespace}}/{{budget}}",
			"The ten most spent Budgets in their current periods. At 100%, the traffic that a Budget covers is stopped.").read("runbooks/EgressBudgetNearlySpent.md"),
	}}
}
