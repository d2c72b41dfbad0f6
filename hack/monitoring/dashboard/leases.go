package dashboard

func leases() Row {
	return Row{Title: "Leases", Panels: []Panel{
		one("Lease requests, by outcome", "reqps", `sum by (outcome) (rate(proxy_operator_lease_requests_total{@}[r]))`, "{{outcome}}",
			"no_match is a 409. not_leader comes from a standby and is harmless if clients retry, as pkg/client does.").stacked().linkTo("reference/api.md"),
		one("Lease 409s, by cause", "reqps", `sum by (cause) (rate(proxy_operator_lease_no_match_total{@}[r]))`, "{{cause}}",
			"The cause that excluded the most proxies. no_proxy: nothing matches the namespace and selector. unavailable: the proxies are withheld. at_capacity: they are at their lease limit. cooldown: they are in cooldown for the target.").stacked().linkTo("runbooks/README.md#egresspoolstarved"),
		one("Active leases", "short", `max(proxy_operator_leases_active{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "active", "Currently active leases. The count resets when the leader changes."),
		quantiles("Lease latency without waiting", "proxy_operator_lease_request_duration_seconds", `@,wait="false"`,
			"Time that the operator takes for requests without waitSeconds.").linkTo("runbooks/README.md#egressleaseslow"),
		quantiles("Lease latency with waiting", "proxy_operator_lease_request_duration_seconds", `@,wait="true"`,
			"Time that requests with waitSeconds spend in the queue. Values near their limit mean that the pool is too small."),
		one("Queued lease requests", "short", `max(proxy_operator_lease_requests_waiting{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "waiting", "Requests currently waiting for a free proxy.").linkTo("runbooks/README.md#egresswaiterspileup"),
		one("Ended leases, by cause", "ops", `sum by (how) (rate(proxy_operator_leases_ended_total{@}[r]))`, "{{how}}",
			"released: the crawler released it. expired: the crawler crashed or did not release it. gone: the instance was replaced, deleted or lost.").stacked(),
	}}
}

func api() Row {
	return Row{Title: "Lease API", Panels: []Panel{
		one("Requests, by status", "reqps", `sum by (code) (rate(proxy_operator_discovery_requests_total{@}[r]))`, "{{code}}",
			"All API requests by HTTP status.").stacked().linkTo("runbooks/README.md#egressdiscoveryerrors"),
		one("Latency, 99th percentile by operation", "s",
			`histogram_quantile(0.99, sum by (le, route) (rate(proxy_operator_discovery_request_duration_seconds_bucket{@}[r])))`, "{{route}}",
			"Includes the time that lease requests spend waiting for a proxy."),
		one("Connections, by replica", "short", `sum by (instance) (proxy_operator_discovery_connections{@})`, "{{instance}}",
			"Open connections. Beyond --discovery-max-connections, new connections wait.").linkTo("runbooks/README.md#egressdiscoveryconnectionshigh"),
		one("Failed TLS handshakes, by reason", "ops", `sum by (reason) (rate(proxy_operator_discovery_tls_handshake_failures_total{@}[r]))`, "{{reason}}",
			"Crawlers that reject the certificate or use plain HTTP.").stacked().linkTo("runbooks/README.md#egresscertificateexpires"),
	}}
}
