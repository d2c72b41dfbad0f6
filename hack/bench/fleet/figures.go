package main

import (
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// figuresOf describes the results for a fleet of n Proxies.
func figuresOf(n int) []harness.Figure {
	// Up to 2,000 Proxies must fit the default memory limit of the manifests, and 10,000 twice that.
	memory := max(128, 96+16*float64(n)/1000)
	return []harness.Figure{
		harness.AtMost("fleet_rss_mib", memory, "the operator's peak resident memory, without a memory limit"),
		harness.AtMost("fleet_gateway_rss_mib", 96, "a gateway's peak resident memory, without a memory limit"),
		harness.AtMost("fleet_writes_per_proxy", 4, "writes to the API server per Proxy, with Events and rejected writes, without latency corrections"),
		harness.AtMost("fleet_growth_memory", 1, "live heap per Proxy beyond an empty operator's ÷ the same for a tenth of the fleet"),
		harness.AtMost("fleet_growth_cpu", 1, "the operator's CPU time per Proxy once settled ÷ the same for a tenth of the fleet"),
		harness.Unbounded("fleet_proxies", "the size of the fleet"),
		harness.Unbounded("fleet_writes_per_managed", "writes per member of a pool, including its creation and the pool's status"),
		harness.Unbounded("fleet_writes_per_external", "writes per imported Proxy, excluding the import"),
		harness.Unbounded("fleet_latency_corrections", "status writes that changed only the latency"),
		harness.Unbounded("fleet_idle_writes_per_minute", "other writes while no Proxy changes"),
		harness.Unbounded("fleet_gc_cpu_percent", "garbage collection's share of the operator's CPU time"),
		harness.Unbounded("fleet_ready_seconds", "time from the start until all are Ready"),
		harness.Unbounded("fleet_ready_ratio", "that time ÷ a bare client's time for as many writes and one creation"),
		harness.Unbounded("fleet_growth_ready", "that time per Proxy ÷ the same for a tenth of the fleet"),
		harness.Unbounded("fleet_restart_seconds", "time from SIGTERM to the next operator's first lease"),
		harness.Unbounded("fleet_restart_ratio", "that time ÷ a bare client's time to list the fleet"),
		harness.Unbounded("fleet_heap_mib", "the operator's live heap at the end"),
		harness.Unbounded("fleet_empty_rss_mib", "peak resident memory of an operator without Proxies"),
		harness.Unbounded("fleet_operator_cores", "cores that the operator uses once the fleet has settled"),
		harness.Unbounded("fleet_gateway_cores", "the same for a gateway"),
		harness.Unbounded("fleet_leases_percent", "the share of the intended short leases that were granted meanwhile"),
		harness.Unbounded("fleet_lease_p99_millis", "99th percentile of the time to get one"),
		harness.Unbounded("fleet_tunnels_percent", "the share of the intended tunnels that were opened"),
	}
}

// compare adds the figures of growth to whole, by comparing it with a fleet of a tenth of its size.
func compare(whole, tenth harness.Figures) {
	heap := func(f harness.Figures) float64 { return f.Median("fleet_heap_mib") - f.Median("fleet_empty_heap_mib") }
	whole.Add("fleet_growth_memory", heap(whole)/heap(tenth)/10)
	whole.Add("fleet_growth_cpu", whole.Median("fleet_operator_cores")/tenth.Median("fleet_operator_cores")/10)
	whole.Add("fleet_growth_ready", whole.Median("fleet_ready_seconds")/tenth.Median("fleet_ready_seconds")/10)
}
