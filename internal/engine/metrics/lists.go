package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Lists holds the metrics of the listings with which the operator observes each provider's
// instances in the steady state.
type Lists struct {
	instances *prometheus.GaugeVec
	at        *prometheus.GaugeVec
	failures  *prometheus.CounterVec
}

func newLists(s *set) *Lists {
	return &Lists{
		instances: s.gauge("observed_instances",
			"Instances of this installation in a provider's last successful listing. Other installations' instances are not counted.",
			"provider"),
		at: s.gauge("observation_timestamp_seconds",
			"Start time of the last successful listing of a provider's instances.", "provider"),
		failures: s.counter("observation_failures_total",
			"Failed attempts to list a provider's instances.", "provider"),
	}
}

// Listed records a successful listing of a provider's instances.
func (l *Lists) Listed(provider string, instances int, began time.Time) {
	l.instances.WithLabelValues(provider).Set(float64(instances))
	l.at.WithLabelValues(provider).Set(seconds(began))
	l.failures.WithLabelValues(provider) // start at 0, so that rate() sees the first failure
}

// ListFailed counts a failed listing of a provider's instances.
func (l *Lists) ListFailed(provider string) { l.failures.WithLabelValues(provider).Inc() }

func (l *Lists) gone(name string) {
	l.instances.DeleteLabelValues(name)
	l.at.DeleteLabelValues(name)
	l.failures.DeleteLabelValues(name)
}

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
