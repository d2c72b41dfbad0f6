package metrics

import "github.com/prometheus/client_golang/prometheus"

// Events holds the metrics about Kubernetes Events.
type Events struct{ suppressed *prometheus.CounterVec }

func newEvents(s *set) *Events {
	e := &Events{s.counter("events_suppressed_total", "Kubernetes Events dropped by rate limiting, by type.", "type")}
	for _, kind := range []string{"Normal", "Warning"} {
		e.suppressed.WithLabelValues(kind) // start at 0, so that rate() sees the first Event
	}
	return e
}

// Suppressed counts one Event that was not published.
func (e *Events) Suppressed(kind string) { e.suppressed.WithLabelValues(kind).Inc() }
