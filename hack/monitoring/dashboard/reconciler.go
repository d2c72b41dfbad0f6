package dashboard

func reconciler() Row {
	return Row{Title: "Reconciler", Panels: []Panel{
		one("Reconciles, by result", "ops", `sum by (result) (rate(proxy_operator_reconcile_passes_total{@}[r]))`, "{{result}}",
			"dropped: a write conflicted and the reconcile is retried. error: the API server failed, or the operator has a bug.").stacked().linkTo("runbooks/README.md#egressreconcileerrors"),
		one("Reconciles, by instance state", "ops", `sum by (seen) (rate(proxy_operator_reconcile_passes_total{@}[r]))`, "{{seen}}",
			"The instance state that each reconcile observed.").stacked().linkTo("reference/guarantees.md"),
		one("Backend failures, by reason", "ops", `sum by (provider, reason) (rate(proxy_operator_reconcile_failures_total{@p}[r]))`, "{{provider}} {{reason}}",
			"Provider failures during reconciles, by Provisioned condition reason.").stacked().linkTo("runbooks/README.md#egressbackendfailures"),
		one("Replacements since the start, by cause", "short", `sum by (provider, cause) (proxy_operator_replacements_total{@p})`, "{{provider}} {{cause}}",
			"A running total, because a rate would miss the first replacement. spec: the spec changed. annotation: a user requested it. unhealthy: replaceUnhealthyAfter elapsed. stopped: the instance stopped."),
		one("Instances lost since the start", "short", `sum by (provider) (proxy_operator_instances_lost_total{@p})`, "{{provider}}", "Instances that were preempted, killed or deleted by something other than the operator.").linkTo("runbooks/README.md#egressinstanceslost"),
		one("Reconcile queue, by priority", "short", `sum by (priority) (workqueue_depth{@,controller="proxy"})`, "priority {{priority}}",
			"Queued reconciles. A backlog is acceptable at priority -100 (routine work) but not at 0 (changes).").stacked().linkTo("runbooks/README.md#egressqueuestarved"),
		quantiles("Reconcile queue wait", "workqueue_queue_duration_seconds", `@,controller="proxy"`, "Time from when a reconcile is due until it starts.").linkTo("runbooks/README.md#egressqueueslow"),
		one("Workers", "short", `sum(controller_runtime_active_workers{@,controller="proxy"})`, "busy", "Running reconciles and their limit, --max-concurrent-reconciles.").
			also(`max(controller_runtime_max_concurrent_reconciles{@,controller="proxy"})`, "limit").linkTo("reference/flags.md"),
		one("Requests to the API server, by status", "reqps", `sum by (code) (rate(rest_client_requests_total{@}[r]))`, "{{code}}", "409 is a write conflict. 429 means that the API server is rate limiting the operator.").stacked(),
	}}
}

func collector() Row {
	return Row{Title: "Garbage collection", Panels: []Panel{
		one("Orphans in the last sweep", "short", `max by (provider) (proxy_operator_gc_orphans{@p})`, "{{provider}}", "Instances without a Proxy, including those not yet eligible for deletion.").linkTo("runbooks/README.md#egressorphansstay"),
		one("Orphans deleted since the start", "short", `sum by (provider) (proxy_operator_orphans_deleted_total{@p})`, "{{provider}}", "Orphaned instances that garbage collection deleted."),
		one("Orphans awaiting approval", "short", `max by (provider, digest) (proxy_operator_gc_breaker_held{@p})`, "{{provider}} {{digest}}",
			"Garbage collection found too many orphans to delete automatically. Review them, then approve the digest.").linkTo("runbooks/README.md#egressorphanbreakerheld"),
		one("Failures", "ops", `sum by (provider, op) (rate(proxy_operator_gc_failures_total{@p}[r]))`, "{{provider}} {{op}}", "Garbage collection failures by operation. proxies means that the Proxies could not be listed and the sweep was skipped.").stacked().linkTo("runbooks/README.md#egresscollectorfailing"),
		one("Time since the last sweep", "s", `time() - (max(proxy_operator_gc_last_sweep_timestamp_seconds{@}) > 0)`, "age",
			"Several times --gc-interval means that garbage collection has stopped.").also(`max(proxy_operator_gc_sweep_duration_seconds{@})`, "duration").linkTo("runbooks/README.md#egresscollectornotsweeping"),
	}}
}
