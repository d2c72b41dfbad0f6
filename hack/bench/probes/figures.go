package main

import (
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// figures describes the results, in the order in which they are printed.
func figures() []harness.Figure {
	return []harness.Figure{
		harness.AtMost("probe_cpu_ratio", 1.25, "CPU per probe ÷ that of the reference"),
		harness.AtMost("probe_overhead_ratio", 0.05, "engine CPU per due probe that does nothing, 10,000 targets, ÷ CPU per probe of the reference"),
		harness.AtMost("schedule_growth", 2, "engine CPU per due probe that does nothing at 100,000 targets ÷ at 1,000"),
		harness.AtMost("target_bytes", 1024, "engine memory per idle target, snapshots and metrics excluded"),
		harness.AtMost("live_lateness_p99_ms", 1000, "p99 of how late probes of live targets begin, 10,000 targets every 30 s, 30 % of them dead"),
		harness.AtMost("live_lateness_shock_p99_ms", 2000, "the same in the minute in which the 30 % die"),
		harness.Unbounded("probe_cpu_micros", "CPU per probe"),
		harness.Unbounded("reference_probe_cpu_micros", "CPU per probe of the reference"),
		harness.Unbounded("probe_overhead_micros", "engine CPU per due probe that does nothing, metrics included, beside the probers"),
		harness.Unbounded("probe_overhead_rest_micros", "the same while the machine is otherwise at rest"),
		harness.Unbounded("schedule_few_nanos", "engine CPU per due probe that does nothing at 1,000 targets"),
		harness.Unbounded("schedule_many_nanos", "the same at 100,000"),
	}
}
