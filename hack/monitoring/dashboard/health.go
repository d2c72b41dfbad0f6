package dashboard

func health() Row {
	return Row{Title: "Health", Panels: []Panel{
		one("Probes, by result", "ops", `sum by (reason) (rate(proxy_operator_healthcheck_results_total{@}[r]))`, "{{reason}}",
			"All probes, by Healthy condition reason.").stacked().linkTo("operations/troubleshooting.md#healthy"),
		quantiles("Duration of probes", "proxy_operator_healthcheck_duration_seconds", "@", "Probe duration across all proxies, including probes that timed out."),
		one("Shared causes and control URL", "short", `max(proxy_operator_healthcheck_shared_causes{@})`, "affected URLs",
			"Probe URLs whose failures are ignored, and whether the control URL (--judge-url) responds.").
			also(`max(proxy_operator_healthcheck_judge_up{@})`, "control URL up").linkTo("runbooks/README.md#egresssharedcausesuspected"),
		one("Running probes and limit, by worker pool", "short", `sum by (lane) (proxy_operator_healthcheck_probes_in_flight{@})`, "{{lane}}",
			"The slow pool runs probes of failing proxies and probes older than a second. The fast pool runs the rest.").
			also(`max by (lane) (proxy_operator_healthcheck_probes_limit{@})`, "limit {{lane}}").linkTo("reference/flags.md"),
		one("Overdue probes, by worker pool", "short", `sum by (lane) (proxy_operator_healthcheck_probes_overdue{@})`, "{{lane}}",
			"A sustained value above 0 means that the worker pool is full.").linkTo("runbooks/README.md#egressprobeslate"),
		one("Longest probe delay, by worker pool", "s", `max by (lane) (proxy_operator_healthcheck_delay_seconds{@})`, "{{lane}}",
			"Delay of the most overdue probe. Health results can be out of date by this much.").linkTo("runbooks/README.md#egressprobeslate"),
		one("Slowest proxies", "s", `topk(10, max by (namespace, proxy) (proxy_operator_healthcheck_last_duration_seconds{@n}))`, "{{namespace}}/{{proxy}}",
			"The ten proxies with the slowest last probe. Namespaces are correct only if the scrape honours labels.").linkTo("operations/monitoring.md"),
		one("Proxies that fail most", "ops", `topk(10, sum by (namespace, proxy) (rate(proxy_operator_healthcheck_failures_total{@n}[r])) > 0)`, "{{namespace}}/{{proxy}}",
			"The ten proxies with the most failed probes.").linkTo("operations/troubleshooting.md#healthy"),
		one("Proxies rejected by the probe URL", "ops",
			`topk(10, sum by (namespace, proxy) (rate(proxy_operator_healthcheck_target_refusals_total{@n}[r])) > 0)`, "{{namespace}}/{{proxy}}",
			"The proxy forwarded the probe, but the site returned 401, 403 or 429.").linkTo("operations/troubleshooting.md#healthy"),
	}}
}
