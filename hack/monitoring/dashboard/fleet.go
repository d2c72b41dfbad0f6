package dashboard

func fleet() Row {
	wide := func(p Panel) Panel { p.Width = 6; return p }
	return Row{Title: "Fleet", Panels: []Panel{
		wide(one("Proxies, by phase", "short", `max by (phase) (proxy_operator_proxies{@})`, "{{phase}}",
			"Every replica counts the whole fleet, so this shows the maximum across replicas.").stacked()),
		wide(one("Proxies, by lease state", "short", `max by (state) (proxy_operator_lease_proxies{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "{{state}}",
			"As seen by the leader. free: can take a lease. at_capacity: at its lease limit. cooling: in cooldown for all targets. unoffered: withheld, see the next panel.").stacked()),
		wide(one("Proxies withheld, by reason", "short", `max by (reason) (proxy_operator_proxies_withheld{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "{{reason}}",
			"Proxies that are unavailable for leasing, as seen by the leader. Each is counted under one reason.").stacked().linkTo("runbooks/README.md#egressnothingonoffer")),
		wide(one("Managed Proxies not provisioned, by reason", "short", `max by (reason) (proxy_operator_proxies_not_provisioned{@})`, "{{reason}}",
			"Proxies whose Provisioned condition is not True.").stacked().linkTo("runbooks/README.md#egressproxiesnotprovisioned")),
		wide(one("Managed Proxies without a provider", "short", `max(proxy_operator_proxies_unmanaged{@})`, "unmanaged",
			"Their provider is not configured or does not allow their namespace. Their instances keep running but are not replaced or deleted.").linkTo("runbooks/README.md#egressproxiesunmanaged")),
		wide(one("Proxies, by namespace", "short", `max by (namespace, state) (proxy_operator_namespace_proxies{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "{{namespace}} {{state}}",
			"Available and failing Proxies, as seen by the leader. Those that are cordoned, draining or being deleted are not counted.").linkTo("runbooks/README.md#egressnamespacedown")),
	}}
}

func bans() Row {
	return Row{Title: "Bans", Panels: []Panel{
		one("Reports, by result", "ops", `sum by (result) (rate(proxy_operator_lease_reports_total{@}[r]))`, "{{result}}",
			"Results that crawlers reported for their leases.").stacked().linkTo("reference/api.md"),
		one("Share of bans and rate limits among reports", "percentunit",
			`sum(rate(proxy_operator_lease_reports_total{@,result=~"banned|rate_limited"}[r])) / sum(rate(proxy_operator_lease_reports_total{@}[r]))`, "banned or limited",
			"An early warning of a ban wave. It is meaningful only if crawlers also report ok.").linkTo("runbooks/README.md#egressbanwave"),
		one("Cooldowns", "short", `max(proxy_operator_lease_cooldowns{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "cooldowns",
			"Active cooldowns, one per proxy and target. A cooldown for all targets counts as one.").linkTo("runbooks/README.md#egresscooldownspileup"),
	}}
}
