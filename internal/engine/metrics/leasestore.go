package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// leaseStore describes the metrics about the state of the lease store. They have no series with
// --lease-store=memory.
type leaseStore struct{ up, pending, writes, writeTime, failures, lost *prometheus.Desc }

func newLeaseStore() leaseStore {
	return leaseStore{
		up: newDesc("lease_store_up",
			"1 if this replica has loaded the lease store and its last write succeeded. It is 0 on a standby."),
		pending:   newDesc("lease_store_pending_entries", "Changes that the lease store does not have yet."),
		writes:    newDesc("lease_store_writes_total", "Batches written to the lease store."),
		writeTime: newDesc("lease_store_write_seconds_total", "Time spent writing those batches."),
		failures: newDesc("lease_store_failures_total",
			"Loads and writes of the lease store that failed or timed out."),
		lost: newDesc("lease_store_lost_timestamp_seconds",
			"Time at which this leader found the lease store damaged, or empty although there were proxies; otherwise 0."),
	}
}

func (d leaseStore) describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{d.up, d.pending, d.writes, d.writeTime, d.failures, d.lost} {
		out <- desc
	}
}

func (d leaseStore) collect(out chan<- prometheus.Metric, s *lease.StoreStats) {
	if s == nil {
		return
	}

	up, lost := 0, 0.0
	if s.Up {
		up = 1
	}
	if !s.LostAt.IsZero() {
		lost = seconds(s.LostAt)
	}

	out <- gaugeOf(d.up, up)
	out <- gaugeOf(d.pending, s.Pending)
	out <- counterOf(d.writes, s.Writes)
	out <- prometheus.MustNewConstMetric(d.writeTime, prometheus.CounterValue, s.WriteTime.Seconds())
	out <- counterOf(d.failures, s.Failures)
	out <- prometheus.MustNewConstMetric(d.lost, prometheus.GaugeValue, lost)
}
