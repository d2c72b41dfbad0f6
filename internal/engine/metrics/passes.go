package metrics

import "github.com/prometheus/client_golang/prometheus"

// Passes are the metrics of the reconciler.
type Passes struct {
	passes       *prometheus.CounterVec
	failures     *prometheus.CounterVec
	replacements *prometheus.CounterVec
	lost         *prometheus.CounterVec
}

func newPasses(s *set) *Passes {
	p := &Passes{
		passes: s.counter("reconcile_passes_total", "Proxy reconciles by observed instance state and result: ok, dropped (write conflict) or error "+
			"(API server failure).", "seen", "result"),
		failures: s.counter("reconcile_failures_total", "Provider failures during reconciles, including calls blocked by the circuit breaker, by the "+
			"corresponding Provisioned condition reason.", "provider", "reason"),
		replacements: s.counter("replacements_total", "Instances withdrawn for replacement, by cause: spec, annotation, unhealthy or stopped.",
			"provider", "cause"),
		lost: s.counter("instances_lost_total", "Instances that disappeared without the operator deleting them.", "provider"),
	}
	// A first error must be a change from 0. A test compares these labels with the reconciler's, which epx does not link.
	for _, result := range []string{"ok", "dropped", "error"} {
		p.passes.WithLabelValues("external", result)
	}
	return p
}

// Pass counts one pass.
func (p *Passes) Pass(seen, result string) { p.passes.WithLabelValues(seen, result).Inc() }

// Failure counts one failure at a provider.
func (p *Passes) Failure(provider, reason string) { p.failures.WithLabelValues(provider, reason).Inc() }

// Replacement counts one instance that is replaced.
func (p *Passes) Replacement(provider, cause string) {
	p.replacements.WithLabelValues(provider, cause).Inc()
}

// InstanceLost counts one instance that is gone.
func (p *Passes) InstanceLost(provider string) { p.lost.WithLabelValues(provider).Inc() }

func (p *Passes) gone(name string) {
	for _, v := range []*prometheus.CounterVec{p.failures, p.replacements, p.lost} {
		v.DeletePartialMatch(prometheus.Labels{"provider": name})
	}
}
