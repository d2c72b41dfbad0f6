package dashboard

func leaseStore() Row {
	const runbook = "runbooks/README.md#egressleasestorefailing"
	return Row{Title: "Lease store", Panels: []Panel{
		one("State of the store", "short", `max(proxy_operator_lease_store_up{@})`, "up",
			"up: the leader can write to the store. lost: it found the store damaged or empty. This row is empty with --lease-store=memory.").
			also(`max(proxy_operator_lease_store_lost_timestamp_seconds{@} > bool 0)`, "lost").linkTo(runbook),
		one("Store writes and failures", "ops", `sum(rate(proxy_operator_lease_store_writes_total{@}[r]))`, "batches",
			"One batch has all changes since the previous one. Failures include loads and timeouts.").
			also(`sum(rate(proxy_operator_lease_store_failures_total{@}[r]))`, "failures").linkTo(runbook),
		one("Mean duration of a store write", "s",
			`sum(rate(proxy_operator_lease_store_write_seconds_total{@}[r])) / sum(rate(proxy_operator_lease_store_writes_total{@}[r]))`, "mean",
			"Grants, renewals and reports of bans wait for a write. After two seconds, the store counts as down.").linkTo("operations/high-availability.md"),
		one("Changes waiting for the store", "short", `max(proxy_operator_lease_store_pending_entries{@})`, "entries",
			"These changes are lost if the leader dies now. The number grows while the store is down.").linkTo(runbook),
	}}
}
