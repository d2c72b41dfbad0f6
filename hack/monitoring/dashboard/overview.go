package dashboard

// overview returns the rows for a crawler's questions: is there capacity, do sites block or limit
// the crawl, and is a Budget running out?
func overview() []Row {
	const (
		ofLeader = ` and on (job, instance) proxy_operator_leader{@} == 1`
		pool     = "{{namespace}}/{{pool}}"
	)
	stat := func(title, unit string, bad float64, expr, description string) Panel {
		p := one(title, unit, expr, "", description)
		p.Stat, p.Bad = true, bad
		return p
	}
	return []Row{
		{Title: "Now", Panels: []Panel{
			stat("Proxies free", "short", 0, `max(proxy_operator_lease_proxies{@,state="free"}`+ofLeader+`)`,
				"Proxies that can take another lease or connection, ignoring cooldowns for individual sites.").linkTo("runbooks/README.md#egressnothingonoffer"),
			stat("Gateway error rate", "percentunit", 0.05,
				`1 - sum(rate(egress_gateway_requests_total{@g,code="ok"}[r])) / sum(rate(egress_gateway_requests_total{@g}[r]))`,
				"Share of tunnels and plain requests that the gateway rejected or could not deliver.").linkTo("reference/gateway.md"),
			stat("Cooldowns", "short", 0, `max(proxy_operator_lease_cooldowns{@}`+ofLeader+`)`,
				"Active cooldowns, one per proxy and site. The console shows which exits are banned where.").linkTo("runbooks/README.md#egresscooldownspileup"),
		}},
		sites(),
		{Title: "Capacity, traffic and pools", Panels: []Panel{
			one("Proxies, by lease state", "short", `max by (state) (proxy_operator_lease_proxies{@}`+ofLeader+`)`, "{{state}}",
				"cooling: in cooldown for all sites. unoffered: starting, unhealthy, cordoned or draining.").stacked().linkTo("runbooks/README.md#egresspoolnearlyfull"),
			one("Load", "short", `sum(egress_gateway_connections{@g})`, "gateway connections", "Requests that keep waiting mean that there are too few usable proxies.").
				also(`max(proxy_operator_leases_active{@}`+ofLeader+`)`, "leases and sessions").
				also(`max(proxy_operator_lease_requests_waiting{@}`+ofLeader+`)`, "waiting").linkTo("runbooks/README.md#egresswaiterspileup"),
			one("Gateway throughput", "Bps", `sum(rate(egress_gateway_received_bytes_total{@g}[r]))`, "received", "Bytes received from and sent to proxies.").
				also(`sum(rate(egress_gateway_sent_bytes_total{@g}[r]))`, "sent"),
			one("Ready and desired members", "short", `max by (namespace, pool, state) (proxy_operator_pool_members{@n,state=~"ready|desired"})`, pool+" {{state}}",
				"A pool is Ready when both lines meet.").linkTo("runbooks/README.md#egressproxypooldegraded").wide(12),
			one("Members deleted since the start, by cause", "short", `sum by (namespace, pool, cause) (proxy_operator_pool_members_deleted_total{@n})`, pool+" {{cause}}",
				"A running total of rotations, rollouts and scale-downs.").linkTo("runbooks/README.md#egressproxypoolrotationblocked").wide(12),
		}},
	}
}
