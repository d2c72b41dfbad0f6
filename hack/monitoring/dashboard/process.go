package dashboard

func configuration() Row {
	wide := func(p Panel) Panel { p.Width = 6; return p }
	return Row{Title: "Configuration", Panels: []Panel{
		wide(one("Providers file reloads, by result", "ops", `sum by (result) (rate(proxy_operator_provider_config_reloads_total{@}[r]))`, "{{result}}",
			"Each replica reloads the file and is counted separately.").stacked().linkTo("operations/configuration.md")),
		wide(one("Last reload succeeded", "short", `min by (instance) (proxy_operator_provider_config_last_reload_successful{@})`, "providers {{instance}}",
			"0 means that the current file was rejected and the previous contents remain active. Token and certificate files appear if they are configured.").
			also(`min by (instance, use) (proxy_operator_certificate_last_reload_successful{@})`, "certificate of {{use}} {{instance}}").
			also(`min by (instance) (proxy_operator_token_file_last_reload_successful{@})`, "tokens {{instance}}").linkTo("runbooks/README.md#egressproviderconfigrefused")),
		wide(one("Rejected provider changes", "short", `max by (instance) (proxy_operator_provider_config_refused_entries{@})`, "{{instance}}",
			"Providers whose new settings were rejected because they are in use or invalid.").linkTo("operations/configuration.md")),
		wide(one("Age of the active configuration", "s", `time() - max by (instance) (proxy_operator_provider_config_last_reload_success_timestamp_seconds{@})`, "{{instance}}",
			"Time since the last successful reload.").linkTo("operations/configuration.md")),
	}}
}

func process() Row {
	return Row{Title: "Process", Panels: []Panel{
		one("Leader", "short", `max by (instance) (proxy_operator_leader{@})`, "{{instance}}", "1 for the replica that is the leader.").stacked().linkTo("runbooks/README.md#egressnoleader"),
		one("Time cut off from the API server", "s", `time() - max by (instance) (proxy_operator_cut_off_since_timestamp_seconds{@} > 0) or vector(0)`, "{{instance}}",
			"A leader that is cut off serves from its last state, changes no instance, and exits after an hour.").linkTo("runbooks/README.md#egressnoleader"),
		one("Time without reading objects, by kind", "s", `time() - min by (kind) (proxy_operator_objects_unreadable_since_timestamp_seconds{@} > 0) or vector(0)`, "{{kind}}",
			"How long a replica has not been able to read a kind of object from the API server.").linkTo("runbooks/README.md#egressobservationstale"),
		one("Connected gateways", "short", `max(proxy_operator_gateways_connected{@} and on (job, instance) proxy_operator_leader{@} == 1)`, "gateways",
			"Gateways that have reported to the leader in the last ten seconds. There is no data if none is expected.").linkTo("runbooks/README.md#egressnogateway"),
		one("Memory, by replica", "bytes", `sum by (instance) (process_resident_memory_bytes{@})`, "{{instance}}", "Resident memory and Go heap in use. The default limit is 128 MiB.").
			also(`sum by (instance) (go_memstats_heap_inuse_bytes{@})`, "heap {{instance}}"),
		one("CPU, by replica", "short", `sum by (instance) (rate(process_cpu_seconds_total{@}[r]))`, "{{instance}}", "CPUs in use."),
		one("Goroutines, by replica", "short", `sum by (instance) (go_goroutines{@})`, "{{instance}}", "Grows with the fleet and with queued requests. Other growth indicates a leak."),
		one("Builds, by version", "short", `sum by (version, revision, goversion) (proxy_operator_build_info{@})`, "{{version}} {{revision}} {{goversion}}", "Replicas per build. Two builds appear during a rollout.").stacked(),
		one("Events suppressed, by type", "ops", `sum by (type) (rate(proxy_operator_events_suppressed_total{@}[r]))`, "{{type}}", "Kubernetes Events dropped by rate limiting.").stacked(),
		one("Time until certificate expiry, by use", "s", `min by (use) (proxy_operator_certificate_expiry_timestamp_seconds{@}) - time()`, "{{use}}",
			"Covers the certificates that are loaded from files.").linkTo("runbooks/README.md#egresscertificateexpires"),
		one("Trace spans, by result", "ops", `sum by (result) (rate(proxy_operator_trace_spans_total{@}[r]))`, "{{result}}",
			"Refused and dropped spans are lost.").stacked().linkTo("operations/configuration.md"),
		one("Uptime", "s", `time() - max by (instance) (process_start_time_seconds{@})`, "{{instance}}", "A restart of the leader discards all leases and cooldowns."),
	}}
}
