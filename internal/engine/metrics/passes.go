package metrics

import "github.com/prometheus/client_golang/prometheus"

// Passes holds the metrics of the Proxy reconciler. A pass is one reconcile.
type Passes struct {
	passes       *prometheus.CounterVec
	failures     *prometheus.CounterVec
	replacements *prometheus.CounterVec
	lost         *prometheus.CounterVec
}

func newPasses(s *set) *Passes {
	p := &Passes{
		passes: s.counter("reconcile_passes_total",
			"Proxy reconciles by observed instance state and result: ok, dropped (write conflict) or error "+
				"(API server failure).", "seen", "result"),
		failures: s.counter("reconcile_failures_total",
			"Provider failures during reconciles, including calls blocked by the circuit breaker, by the "+
				"corresponding Provisioned condition reason.", "provider", "reason"),
		replacements: s.counter("replacements_total",
			"Instances withdrawn for replacement, by cause: spec, annotation, unhealthy or stopped.",
			"provider", "cause"),
		lost: s.counter("instances_lost_total",
			"Instances that disappeared without the operator deleting them.", "provider"),
	}

	// The counters start at 0, so that rate() sees the first error. The label values are repeated
	// here because the epx command does not link the reconciler's package. A test compares them
	// with the reconciler's values.
	for _, result := range []string{"ok", "dropped", "error"} {
		p.passes.WithLabelValues("external", result)
	}
	return p
}

// Pass counts one reconcile of a Proxy.
func (p *Passes) Pass(seen, result string) { p.passes.WithLabelValues(seen, result).Inc() }

// Failure counts one failure of a provider during the reconcile of a Proxy.
func (p *Passes) Failure(provider, reason string) { p.failures.WithLabelValues(provider, reason).Inc() }

// Replacement counts one replacement of a Proxy's instance, by provider and cause.
func (p *Passes) Replacement(provider, cause string) {
	p.replacements.WithLabelValues(provider, cause).Inc()
}

// InstanceLost counts one instance that disappeared without the operator deleting it.
func (p *Passes) InstanceLost(provider string) { p.lost.WithLabelValues(provider).Inc() }

func (p *Passes) gone(name string) {
	for _, v := range []*prometheus.CounterVec{p.failures, p.replacements, p.lost} {
		v.DeletePartialMatch(prometheus.Labels{"provider": name})
	}
}
