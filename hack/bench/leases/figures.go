package main

import (
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// figures describes the results, in the order in which they are printed.
func figures() []harness.Figure {
	return []harness.Figure{
		harness.AtMost("lease_cpu_ratio", 1.3, "server CPU per acquire and release ÷ that of two calls of the reference"),
		harness.AtMost("lease_p99_ratio", 2, "open-loop p99 of an acquire ÷ the reference's, both at half of what the slower can do"),
		harness.AtMost("lease_growth", 3, "worst case of CPU per acquire and release at 100,000 proxies ÷ at 1,000, with a changed verdict for every ten"),
		harness.AtMost("lease_allocs", 5, "allocations per acquire and release in picker and ledger, worst case"),
		harness.AtMost("list_cpu_ratio", 1.5, "server CPU per listed proxy ÷ encoding/json of the same structs"),
		harness.AtMost("list_heap_kib", 1024, "KiB allocated per list of 500"),
		harness.AtMost("refusal_cpu_ratio", 1, "server CPU per refused acquire ÷ per granted one, 2,000 clients"),
		harness.AtMost("bad_clients_p99_ratio", 2, "open-loop p99 of an acquire beside 500 bad clients ÷ on an equal API without them in the same process"),
		harness.AtMost("bad_clients_cpu_ratio", 2, "CPU time of that process with the bad clients ÷ before they came"),
		harness.AtLeast("valkey_throughput_ratio", 0.6, "acquires and releases a second with Valkey ÷ without a store, 64 clients"),
		harness.AtLeast("file_throughput_ratio", 0.5, "the same with the file store"),
		harness.AtMost("valkey_load_seconds", 2, "time until a ledger serves from a Valkey with 100,000 live leases"),
		harness.AtMost("file_load_seconds", 2, "the same from a file"),
		harness.Unbounded("valkey_added_p99_micros", "open-loop p99 of an acquire with Valkey, less that without a store, at half of valkey_rate"),
		harness.Unbounded("file_added_p99_micros", "the same with the file store"),
		harness.Unbounded("valkey_rate", "acquires and releases a second with Valkey"),
		harness.Unbounded("file_rate", "the same with the file store"),
		harness.Unbounded("lease_heap_bytes", "heap per live lease"),
		harness.Unbounded("lease_cpu_micros", "server CPU per acquire and release"),
		harness.Unbounded("reference_cpu_micros", "server CPU per two calls of the reference"),
		harness.Unbounded("lease_p99_micros", "open-loop p99 of an acquire"),
		harness.Unbounded("reference_p99_micros", "open-loop p99 of the reference"),
		harness.Unbounded("lease_rate", "operations a second in the open loops"),
		harness.Unbounded("list_proxy_micros", "server CPU per listed proxy"),
		harness.Unbounded("refused_cpu_micros", "server CPU per refused acquire"),
		harness.Unbounded("granted_cpu_micros", "server CPU per granted acquire"),
		harness.Unbounded("bad_clients_p99_micros", "open-loop p99 of an acquire beside 500 bad clients, at 200 acquires a second"),
		harness.Unbounded("no_bad_clients_p99_micros", "open-loop p99 of an acquire on the API without them"),
	}
}
