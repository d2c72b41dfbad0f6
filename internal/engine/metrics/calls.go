package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// Calls are the metrics of calls to providers.
type Calls struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	refused  *prometheus.CounterVec
}

func newCalls(s *set) *Calls {
	return &Calls{
		requests: s.counter("provider_requests_total",
			"Provider calls by operation and result class.", "provider", "op", "result"),
		duration: s.histogram("provider_request_duration_seconds", "Duration of calls to a provider.",
			prometheus.ExponentialBuckets(0.005, 2, 14), "provider", "op"),
		refused: s.counter("provider_calls_refused_total",
			"Provider calls that the operator did not send, by cause: busy (concurrency limit), unreachable "+
				"or denied (circuit breaker open), or retired (provider being reloaded).", "provider", "why"),
	}
}

// ProviderRequest counts one call to a provider and records its duration.
func (c *Calls) ProviderRequest(provider, op, result string, d time.Duration) {
	c.requests.WithLabelValues(provider, op, result).Inc()
	c.duration.WithLabelValues(provider, op).Observe(d.Seconds())
}

// CallRefused counts one provider call that the operator did not send.
func (c *Calls) CallRefused(provider, why string) { c.refused.WithLabelValues(provider, why).Inc() }

func (c *Calls) gone(name string) {
	labels := prometheus.Labels{"provider": name}
	c.requests.DeletePartialMatch(labels)
	c.duration.DeletePartialMatch(labels)
	c.refused.DeletePartialMatch(labels)
}

// Providers lists the configured providers.
type Providers interface {
	All() []registry.Handle
}

// RegisterGuards registers with r the gauges of each provider's calls in flight and open circuit
// breakers. The providers are queried at every scrape.
func RegisterGuards(r prometheus.Registerer, all Providers) error {
	s := &set{r: r}
	s.add(guards{all})
	return s.err()
}

type guards struct{ Providers }

func callsDesc() *prometheus.Desc {
	return newDesc("provider_calls_in_flight",
		"Running provider calls, plus slots that reconciles have reserved for their next call.", "provider")
}

func gatesDesc() *prometheus.Desc {
	return newDesc("provider_gates_shut",
		"Backends with an open circuit breaker, by cause: unreachable or denied. A provider's list "+
			"operation counts as one backend.", "provider", "cause")
}

// Describe implements prometheus.Collector.
func (guards) Describe(out chan<- *prometheus.Desc) {
	out <- callsDesc()
	out <- gatesDesc()
}

// Collect implements prometheus.Collector.
func (g guards) Collect(out chan<- prometheus.Metric) {
	for _, h := range g.All() {
		s, ok := instrument.StatsOf(h.Provider)
		if !ok {
			continue
		}
		out <- gaugeOf(callsDesc(), s.InFlight, h.Name)
		out <- gaugeOf(gatesDesc(), s.Unreachable, h.Name, instrument.RefusedUnreachable)
		out <- gaugeOf(gatesDesc(), s.Denied, h.Name, instrument.RefusedDenied)
	}
}
