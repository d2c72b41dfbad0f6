package dashboard

func glance() Row {
	stat := func(title, unit string, bad float64, expr, description string) Panel {
		p := one(title, unit, expr, "", description)
		p.Stat, p.Bad, p.Width = true, bad, 3
		return p
	}
	return Row{Title: "At a glance", Panels: []Panel{
		stat("Leaders", "short", 2, `sum(proxy_operator_leader{@})`,
			"Should be 1. At 0, nothing is reconciled, and only a leader that is cut off still grants leases. A value above 1 should last only one scrape during a failover.").linkTo("runbooks/README.md#egressnoleader"),
		stat("Proxies Ready", "short", 0, `max(proxy_operator_proxies{@,phase="Ready"}) or vector(0)`,
			"Provisioned and healthy proxies, including cordoned ones."),
		stat("Proxies free", "short", 0, `max(proxy_operator_lease_proxies{@,state="free"} and on (job, instance) proxy_operator_leader{@} == 1)`,
			"Proxies that can take another lease, ignoring cooldowns for individual targets."),
		stat("Active leases", "short", 0, `max(proxy_operator_leases_active{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "Currently active leases. The count resets when the leader changes."),
		stat("Lease 409 rate", "percentunit", 0.2,
			`sum(rate(proxy_operator_lease_requests_total{@,outcome="no_match"}[r])) / sum(rate(proxy_operator_lease_requests_total{@,outcome=~"granted|no_match"}[r]))`,
			"Share of lease requests that got a 409. The Leases row shows the causes.").linkTo("runbooks/README.md#egresspoolstarved"),
		stat("Backends down", "short", 1, `count(max by (provider, target) (proxy_operator_provider_target_up{@p}) == 0) or vector(0)`,
			"Projects, hosts and API servers whose last check failed.").linkTo("runbooks/README.md#egressprovidertargetdown"),
		stat("Shared causes", "short", 1, `max(proxy_operator_healthcheck_shared_causes{@})`,
			"Probe URLs whose failures are ignored because most proxies and the control URL are failing together.").linkTo("runbooks/README.md#egresssharedcausesuspected"),
		stat("Orphans awaiting approval", "short", 1, `max(proxy_operator_gc_breaker_held{@p}) or vector(0)`,
			"Garbage collection found too many orphans to delete automatically. Review them, then approve the digest.").linkTo("runbooks/README.md#egressorphanbreakerheld"),
	}}
}
