// Package metrics registers the operator's own metrics and updates them. Only cmd imports it: every
// consumer declares the small recorder interface that it needs, and Metrics satisfies them all.
//
// Events are counted as they happen. Current state is computed at each scrape, because a gauge that
// every event adjusts drifts sooner or later. Labels have few values, and no value comes from a
// request. The series about an object or a provider are removed with it.
package metrics

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const prefix = "proxy_operator_"

// Metrics holds the metrics that components update as events happen, rather than those that are
// computed at each scrape.
type Metrics struct {
	*Leases
	*Requests
	*Probes
	*Passes
	*Calls
	*Lists
	*Collection
	*Events
	*Pools
}

// New registers with r all metrics that components update, and the metrics about the fleet and its
// leases. stats is called at every scrape. The series of individual proxies are not registered;
// only Handler serves them.
func New(r prometheus.Registerer, store *fleet.Store, stats func() lease.Stats) (*Metrics, error) {
	s := &set{r: r}
	m := &Metrics{
		Leases: newLeases(s), Requests: newRequests(s), Probes: newProbes(s),
		Passes: newPasses(s), Calls: newCalls(s), Lists: newLists(s),
		Collection: newCollection(s), Events: newEvents(s), Pools: newPools(s),
	}
	s.add(proxies{store}, ledger{stats})
	return m, s.err()
}

// ProviderGone drops the series of a provider that was removed from the configuration.
func (m *Metrics) ProviderGone(name string) {
	m.Calls.gone(name)
	m.Lists.gone(name)
	m.Passes.gone(name)
	m.Collection.ProviderGone(name)
}

// set registers metrics and collects the errors of the registrations.
type set struct {
	r    prometheus.Registerer
	errs []error
}

func (s *set) err() error { return errors.Join(s.errs...) }

func (s *set) add(all ...prometheus.Collector) {
	for _, c := range all {
		if err := s.r.Register(c); err != nil {
			s.errs = append(s.errs, err)
		}
	}
}

func (s *set) counter(name, help string, labels ...string) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
	s.add(v)
	return v
}

func (s *set) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: prefix + name, Help: help}, labels)
	s.add(v)
	return v
}

func (s *set) histogram(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: buckets}, labels)
	s.add(v)
	return v
}

// value registers a gauge whose value is computed by calling of at every scrape.
func (s *set) value(name, help string, of func() float64) {
	s.add(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + name, Help: help}, of))
}

// newDesc returns the description of a metric that one of this package's custom collectors exports.
func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prefix+name, help, labels, nil)
}

func gaugeOf(d *prometheus.Desc, value int, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
}

func counterOf(d *prometheus.Desc, value uint64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}
