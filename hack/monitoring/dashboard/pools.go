package dashboard

func pools() Row {
	const pool = "{{namespace}}/{{pool}}"
	return Row{Title: "ProxyPools", Panels: []Panel{
		one("Members, by state", "short", `max by (namespace, pool, state) (proxy_operator_pool_members{@n})`, pool+" {{state}}",
			"current: not being deleted. updated: matches the template. During a replacement, current exceeds desired.").linkTo("runbooks/README.md#egressproxypooldegraded"),
		one("Load", "short", `max by (namespace, pool) (proxy_operator_pool_load{@n})`, pool,
			"Leases, gateway connections without a lease and waiting requests. Autoscaling follows this number.").linkTo("guides/pools.md"),
		one("Members deleted since the start, by cause", "short", `sum by (namespace, pool, cause) (proxy_operator_pool_members_deleted_total{@n})`, pool+" {{cause}}",
			"A running total. banned, exit_repeated, expired and unhealthy count against rotation.maxPerHour.").linkTo("runbooks/README.md#egressproxypoolrotationblocked"),
		one("Pools, by condition and reason", "short", `count by (condition, reason) (max by (namespace, pool, condition, reason) (proxy_operator_pool_condition{@n}))`,
			"{{condition}}: {{reason}}", "The number of pools whose condition has that reason.").linkTo("operations/troubleshooting.md"),
		one("Consecutive failures, by placement", "short", `max by (namespace, pool, placement) (proxy_operator_pool_placement_failures{@n})`, pool+" {{placement}}",
			"Each failure to create a member doubles the time for which the placement is skipped.").linkTo("guides/pools.md"),
	}}
}
