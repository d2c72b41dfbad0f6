package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Collection holds the metrics of the garbage collector that deletes orphaned instances.
type Collection struct {
	deleted  *prometheus.CounterVec
	failures *prometheus.CounterVec
	orphans  *prometheus.GaugeVec
	held     *prometheus.GaugeVec
	swept    prometheus.Gauge
	took     prometheus.Gauge
}

func newCollection(s *set) *Collection {
	c := &Collection{
		deleted: s.counter("orphans_deleted_total", "Orphaned instances that were deleted.", "provider"),
		failures: s.counter("gc_failures_total",
			"Garbage collection failures by operation: list, read, delete, or proxies (the Proxies could "+
				"not be listed, so the sweep was skipped).", "provider", "op"),
		orphans: s.gauge("gc_orphans",
			"Instances without a Proxy in the last sweep, including those not yet eligible for deletion.",
			"provider"),
		held: s.gauge("gc_breaker_held",
			"Orphaned instances awaiting approval for deletion. Approve the digest to delete exactly that set.",
			"provider", "digest"),
		swept: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "gc_last_sweep_timestamp_seconds",
			Help: "Time at which the last garbage collection sweep finished.",
		}),
		took: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "gc_sweep_duration_seconds",
			Help: "Duration of the last garbage collection sweep.",
		}),
	}

	s.add(c.swept, c.took)
	c.failures.WithLabelValues("", "proxies") // start at 0, so that rate() sees the first failure
	return c
}

// OrphanDeleted counts one orphaned instance that was deleted.
func (c *Collection) OrphanDeleted(provider string) { c.deleted.WithLabelValues(provider).Inc() }

// CollectionFailed counts one failure of the orphan collector.
func (c *Collection) CollectionFailed(provider, op string) {
	c.failures.WithLabelValues(provider, op).Inc()
}

// Orphans sets the gauge of a provider's instances that had no Proxy in the last sweep.
func (c *Collection) Orphans(provider string, found int) {
	c.orphans.WithLabelValues(provider).Set(float64(found))
}

// BreakerHeld sets the gauge of a provider's orphaned instances whose deletion the circuit breaker
// holds for approval. digest identifies that set of instances for the approval. If held is 0, the
// series is removed.
func (c *Collection) BreakerHeld(provider string, held int, digest string) {
	c.held.DeletePartialMatch(prometheus.Labels{"provider": provider})
	if held > 0 {
		c.held.WithLabelValues(provider, digest).Set(float64(held))
	}
}

// ProviderGone drops the series of a provider.
func (c *Collection) ProviderGone(provider string) {
	labels := prometheus.Labels{"provider": provider}
	c.orphans.DeletePartialMatch(labels)
	c.held.DeletePartialMatch(labels)
	c.deleted.DeletePartialMatch(labels)
	c.failures.DeletePartialMatch(labels)
}

// Swept records when a garbage collection sweep ended and how long it took.
func (c *Collection) Swept(at time.Time, took time.Duration) {
	c.swept.Set(seconds(at))
	c.took.Set(took.Seconds())
}
