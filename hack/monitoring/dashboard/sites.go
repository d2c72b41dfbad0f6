package dashboard

// sites returns the row that shows why a crawl is blocked, slow or expensive. Its first panels need
// the gateways' metrics.
func sites() Row {
	// The share is 0, and not undefined, while nothing is inspected.
	share := func(part, whole string) string {
		return `sum(rate(` + part + `[r])) / clamp_min(sum(rate(` + whole + `[r])), 1e-9)`
	}
	results := one("Results", "reqps", `sum by (result) (rate(egress_gateway_inspected_requests_total{@g}[r]))`, "site: {{result}}",
		"site: inspected requests, by the response that the client got. gateway: all tunnels and requests, by the gateway's own code. "+
			"Failed tries include those after which another proxy succeeded.").
		also(`sum by (code) (rate(egress_gateway_requests_total{@g}[r]))`, "gateway: {{code}}").
		also(`sum(rate(egress_gateway_upstream_failures_total{@g}[r]))`, "failed tries").linkTo("reference/gateway.md")
	blocked := one("Blocked share", "percentunit", share(`egress_gateway_blocked_tries_total{@g}`, `egress_gateway_inspected_tries_total{@g}`), "of responses",
		"Bans and rate limits. Retries hide blocked responses, so clients see only the share of requests. Both are 0 without inspection. "+
			"The share of reports is meaningful only if crawlers also report ok. epx top and the console name the sites.").
		also(share(`egress_gateway_inspected_requests_total{@g,result!="ok"}`, `egress_gateway_inspected_requests_total{@g}`), "of requests").
		also(share(`proxy_operator_lease_reports_total{@,result=~"banned|rate_limited"}`, `proxy_operator_lease_reports_total{@}`), "of reports").
		linkTo("runbooks/README.md#egressbanwave")
	return Row{Title: "Sites and Budgets", Panels: []Panel{results.wide(12), blocked.wide(12), rateLimits(), queues(), budgets()}}
}

// pacing returns the row with the operator's own metrics of sites and Budgets.
func pacing() Row {
	wait := one("Longest wait for a turn", "s", `topk(10, max by (namespace, site) (proxy_operator_site_wait_seconds{@}))`, "{{namespace}}/{{site}}",
		"Requests get 503 rate_limited when this reaches their wait, which is 170 seconds by default with inspection.")
	return Row{Title: "Pacing and Budgets", Panels: []Panel{rateLimits().wide(6), queues().wide(6), wait.wide(6), budgets().wide(6)}}
}

func rateLimits() Panel {
	return one("Rate limits, by Site", "reqps", `max by (namespace, site, limit) (proxy_operator_site_rate_limit{@})`, "{{namespace}}/{{site}} {{limit}}",
		"The stated and learned rates of the Sites that have had paced requests recently.").linkTo("guides/inspection.md")
}

func queues() Panel {
	return one("Requests that wait for their turn", "short", `topk(10, max by (namespace, site) (proxy_operator_site_waiting_requests{@}))`, "{{namespace}}/{{site}}",
		"The ten longest queues. A queue is normal if a crawler is faster than the limit.")
}

func budgets() Panel {
	return one("Spent share, by Budget", "percentunit", `topk(10, max by (namespace, budget) (proxy_operator_budget_spent_ratio{@}))`, "{{namespace}}/{{budget}}",
		"The ten most spent Budgets in their current periods. At 100%, the traffic that a Budget covers is stopped.").linkTo("runbooks/README.md#egressbudgetnearlyspent")
}
