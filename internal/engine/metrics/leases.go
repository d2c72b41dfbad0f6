package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

// Leases are the metrics of requests for leases.
type Leases struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	noMatch  *prometheus.CounterVec
}

func newLeases(s *set) *Leases {
	l := &Leases{
		requests: s.counter("lease_requests_total",
			"Lease requests by outcome: granted, no_match, invalid, overloaded, not_leader or client_gone.", "outcome"),
		// The buckets span a wide range, because a grant takes microseconds and a request can wait
		// up to 30 s.
		duration: s.histogram("lease_request_duration_seconds",
			"Time to decide a lease request, by whether the request allowed waiting for a proxy.",
			prometheus.ExponentialBuckets(0.0005, 2, 17), "wait"),
		noMatch: s.counter("lease_no_match_total",
			"Lease requests rejected with 409, by the cause that excluded the most proxies: no_proxy (none "+
				"matches), unavailable (see proxies_withheld), at_capacity or cooldown.", "cause"),
	}

	for _, o := range []string{
		server.OutcomeGranted, server.OutcomeNoMatch, server.OutcomeInvalid,
		server.OutcomeOverloaded, server.OutcomeNotLeader, server.OutcomeGone,
	} {
		l.requests.WithLabelValues(o) // start at 0, so that rate() sees the first request
	}

	for _, c := range []string{
		server.CauseNoProxy, server.CauseUnavailable, server.CauseAtCapacity, server.CauseCooldown,
	} {
		l.noMatch.WithLabelValues(c)
	}

	for _, waits := range []bool{false, true} {
		l.duration.WithLabelValues(boolLabel(waits))
	}
	return l
}

func boolLabel(is bool) string {
	if is {
		return "true"
	}
	return "false"
}

// LeaseRequest counts one request for a lease.
func (l *Leases) LeaseRequest(outcome string, waits bool, took time.Duration) {
	l.requests.WithLabelValues(outcome).Inc()
	l.duration.WithLabelValues(boolLabel(waits)).Observe(took.Seconds())
}

// NoMatch counts one lease request that found no proxy, by the cause that excluded the most proxies.
func (l *Leases) NoMatch(cause string) { l.noMatch.WithLabelValues(cause).Inc() }

// ledger is a collector that exports the statistics of the lease ledger.
type ledger struct{ stats func() lease.Stats }

func activeDesc() *prometheus.Desc { return newDesc("leases_active", "Currently active leases.") }

func waitingDesc() *prometheus.Desc {
	return newDesc("lease_requests_waiting", "Lease requests currently queued for a proxy.")
}

func cooldownsDesc() *prometheus.Desc {
	return newDesc("lease_cooldowns",
		"Active cooldowns, one per proxy and target. A cooldown for all targets counts as one.")
}

func seatsDesc() *prometheus.Desc {
	return newDesc("lease_proxies",
		"Proxies by lease state: free, at_capacity, cooling (in cooldown for all targets) or unoffered "+
			"(withheld, being withdrawn, or under the startup hold).", "state")
}

func endedDesc() *prometheus.Desc {
	return newDesc("leases_ended_total",
		"Ended leases by cause: released, expired or gone (the instance no longer exists).", "how")
}

func reportsDesc() *prometheus.Desc {
	return newDesc("lease_reports_total",
		"Reports from lease holders, by result: ok, banned or rate_limited.", "result")
}

// Describe implements prometheus.Collector.
func (ledger) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []func() *prometheus.Desc{
		activeDesc, waitingDesc, cooldownsDesc, seatsDesc, endedDesc, reportsDesc,
	} {
		out <- d()
	}
	newLeaseStore().describe(out)
}

// Collect implements prometheus.Collector.
func (l ledger) Collect(out chan<- prometheus.Metric) {
	s := l.stats()
	newLeaseStore().collect(out, s.Store)
	out <- gaugeOf(activeDesc(), s.Live)
	out <- gaugeOf(waitingDesc(), s.Waiting)
	out <- gaugeOf(cooldownsDesc(), s.Cooldowns)
	emit(out, seatsDesc(), map[string]int{
		"free": s.Proxies.Free, "at_capacity": s.Proxies.AtCapacity,
		"cooling": s.Proxies.Cooling, "unoffered": s.Proxies.Unoffered,
	})

	for how, n := range map[string]uint64{
		"released": s.Ended.Released,
		"expired":  s.Ended.Expired,
		"gone":     s.Ended.Gone,
	} {
		out <- counterOf(endedDesc(), n, how)
	}

	for result, n := range s.Reports {
		out <- counterOf(reportsDesc(), n, string(result))
	}
}
