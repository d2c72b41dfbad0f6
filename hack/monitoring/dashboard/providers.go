package dashboard

func providers() Row {
	return Row{Title: "Providers", Panels: []Panel{
		one("Calls, by operation and result", "reqps", `sum by (provider, op, result) (rate(proxy_operator_provider_requests_total{@p}[r]))`, "{{provider}} {{op}} {{result}}",
			"Backend calls by result class. not_found is a normal response to get.").stacked().linkTo("runbooks/README.md#egressprovidererrors"),
		one("Latency, 99th percentile by operation", "s",
			`histogram_quantile(0.99, sum by (le, provider, op) (rate(proxy_operator_provider_request_duration_seconds_bucket{@p}[r])))`, "{{provider}} {{op}}",
			"Each call is limited by --provider-call-timeout."),
		one("Calls in flight", "short", `sum by (provider) (proxy_operator_provider_calls_in_flight{@p})`, "{{provider}}", "At most four calls run at once per backend, such as a host or a project."),
		one("Calls deferred, by cause", "ops", `sum by (provider, why) (rate(proxy_operator_provider_calls_refused_total{@p}[r]))`, "{{provider}} {{why}}",
			"Calls that the operator did not send and will retry. busy: the concurrency limit was reached. unreachable or denied: the circuit breaker is open. retired: the provider was being reloaded.").stacked().linkTo("providers/health.md"),
		one("Open circuit breakers, by cause", "short", `max by (provider, cause) (proxy_operator_provider_gates_shut{@p})`, "{{provider}} {{cause}}",
			"Backends that receive only trial calls. Their Proxies wait with ProviderUnavailable.").linkTo("runbooks/README.md#egressprovidergateshut"),
		one("Backends up", "short", `max by (provider, target) (proxy_operator_provider_target_up{@p})`, "{{provider}} {{target}}",
			"1 if the backend's last check succeeded. Only the leader runs checks.").linkTo("runbooks/README.md#egressprovidertargetdown"),
		one("Backend check duration", "s", `max by (provider, target) (proxy_operator_provider_check_duration_seconds{@p})`, "{{provider}} {{target}}", "Duration of the last check of each backend.").linkTo("providers/health.md"),
		one("Age of the last check", "s", `time() - max by (provider, target) (proxy_operator_provider_check_timestamp_seconds{@p})`, "{{provider}} {{target}}",
			"Exceeds --provider-check-interval when checks hang or there is no leader.").linkTo("runbooks/README.md#egressproviderchecksstale"),
		one("Instances observed", "short", `max by (provider) (proxy_operator_observed_instances{@p})`, "{{provider}}", "Instances of this installation in each provider's last listing."),
		one("Age of the last instance list", "s", `time() - max by (provider) (proxy_operator_observation_timestamp_seconds{@p})`, "{{provider}}",
			"Time since the last successful listing started. Several times --drift-poll means that instance changes go unnoticed.").linkTo("runbooks/README.md#egressobservationstale"),
		one("Failed instance lists", "ops", `sum by (provider) (rate(proxy_operator_observation_failures_total{@p}[r]))`, "{{provider}}", "Failed attempts to list a provider's instances.").linkTo("runbooks/README.md#egressobservationstale"),
	}}
}
