package dashboard

// overview returns the rows that answer a crawler's questions: is there capacity, is traffic flowing, and are sites banning exits?
func overview() []Row {
	const (
		ofLeader = ` and on (job, instance) proxy_operator_leader{@} == 1`
		pool     = "{{namespace}}/{{pool}}"
	)
	stat := func(title, unit string, bad float64, expr, description string) Panel {
		p := one(title, unit, expr, "", description)
		p.Stat, p.Bad, p.Width = true, bad, 6
		return p
	}
	half := func(p Panel) Panel { p.Width = 12; return p }
	return []Row{
		{Title: "Now", Panels: []Panel{
			stat("Proxies free", "short", 0, `max(proxy_operator_lease_proxies{@,state="free"}`+ofLeader+`)`,
				"Proxies that can take another lease or connection, ignoring cooldowns for individual sites.").read("runbooks/EgressNothingOnOffer.md"),
			stat("Gateway requests", "reqps", 0, `sum(rate(egress_gateway_requests_total{@g}[r]))`, "Tunnels and plain requests through all gateways."),
			stat("Gateway error rate", "percentunit", 0.05,
				`1 - sum(rate(egress_gateway_requests_total{@g,code="ok"}[r])) / sum(rate(egress_gateway_requests_total{@g}[r]))`,
				"Share of tunnels and plain requests that the gateway rejected or could not deliver.").read("reference/gateway.md"),
			stat("Cooldowns", "short", 0, `max(proxy_operator_lease_cooldowns{@}`+ofLeader+`)`,
				"Active cooldowns, one per proxy and site. The console shows which exits are banned where.").read("runbooks/EgressCooldownsPileUp.md"),
		}},
		{Title: "Capacity and traffic", Panels: []Panel{
			one("Proxies, by lease state", "short", `max by (state) (proxy_operator_lease_proxies{@}`+ofLeader+`)`, "{{state}}",
				"cooling: in cooldown for all sites. unoffered: starting, unhealthy, cordoned or draining.").stacked().read("runbooks/EgressPoolNearlyFull.md"),
			one("Load", "short", `sum(egress_gateway_connections{@g})`, "gateway connections", "Requests that keep waiting mean that there are too few usable proxies.").
				also(`max(proxy_operator_leases_active{@}`+ofLeader+`)`, "leases and sessions").
				also(`max(proxy_operator_lease_requests_waiting{@}`+ofLeader+`)`, "waiting").read("runbooks/EgressWaitersPileUp.md"),
			one("Gateway throughput", "Bps", `sum(rate(egress_gateway_received_bytes_total{@g}[r]))`, "received", "Bytes received from and sent to proxies.").
				also(`sum(rate(egress_gateway_sent_bytes_total{@g}[r]))`, "sent"),
		}},
		{Title: "Bans and errors", Panels: []Panel{
			one("Bans and rate limits", "ops", `sum by (result) (rate(proxy_operator_lease_reports_total{@,result=~"banned|rate_limited"}[r]))`, "{{result}}",
				"Reports from crawlers. Each one puts an exit into cooldown for a site.").stacked().read("runbooks/EgressBanWave.md"),
			one("Gateway errors, by code", "reqps", `sum by (code) (rate(egress_gateway_requests_total{@g,code!="ok"}[r]))`, "{{code}}",
				"The codes that clients got. Failed tries include those after which another proxy succeeded.").
				also(`sum(rate(egress_gateway_upstream_failures_total{@g}[r]))`, "failed tries").read("reference/gateway.md"),
			one("Requests without a proxy, by cause", "reqps", `sum by (cause) (rate(proxy_operator_lease_no_match_total{@}[r]))`, "{{cause}}",
				"Rejected lease requests, by the cause that excluded the most proxies.").stacked().read("runbooks/EgressPoolStarved.md"),
		}},
		{Title: "Pools", Panels: []Panel{
			half(one("Ready and desired members", "short", `max by (namespace, pool, state) (proxy_operator_pool_members{@n,state=~"ready|desired"})`, pool+" {{state}}",
				"A pool is Ready when both lines meet.").read("runbooks/EgressProxyPoolDegraded.md")),
			half(one("Members deleted since the start, by cause", "short", `sum by (namespace, pool, cause) (proxy_operator_pool_members_deleted_total{@n})`, pool+" {{cause}}",
				"A running total of rotations, rollouts and scale-downs.").read("runbooks/EgressProxyPoolRotationBlocked.md")),
		}},
	}
}
