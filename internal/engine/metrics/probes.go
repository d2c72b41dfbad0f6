package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// Probes are the metrics of the health engine.
type Probes struct {
	duration prometheus.Histogram
	results  *prometheus.CounterVec
	shared   prometheus.Gauge

	mu sync.Mutex
	of map[types.NamespacedName]*probeStats
}

// probeStats holds the values of one proxy's probe metrics. Prometheus metric vectors would take
// half a KiB per proxy for as long as the proxy lives.
type probeStats struct {
	last     time.Duration // 0 before the first probe
	failures uint64
	refusals uint64
}

func newProbes(s *set) *Probes {
	p := &Probes{
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: prefix + "healthcheck_duration_seconds", Help: "Duration of probes across all proxies.",
			Buckets: prometheus.ExponentialBuckets(0.005, 2, 12),
		}),
		results: s.counter("healthcheck_results_total",
			"Probe results across all proxies, by Healthy condition reason.", "reason"),
		shared: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "healthcheck_shared_causes",
			Help: "Probe URLs for which failures are ignored because most proxies and the control URL are failing together.",
		}),
	}

	p.of = map[types.NamespacedName]*probeStats{}
	s.add(p.duration, p.shared)
	return p
}

// ObserveProbe counts one probe.
func (p *Probes) ObserveProbe(namespace, name string, took time.Duration, ok bool, reason string) {
	p.duration.Observe(took.Seconds())
	p.results.WithLabelValues(reason).Inc()
	p.with(namespace, name, func(one *probeStats) {
		one.last = max(took, 1)
		if !ok {
			one.failures++
		}
	})
}

func (p *Probes) with(namespace, name string, f func(*probeStats)) {
	key := types.NamespacedName{Namespace: namespace, Name: name}
	p.mu.Lock()
	defer p.mu.Unlock()

	one := p.of[key]
	if one == nil {
		one = &probeStats{}
		p.of[key] = one
	}
	f(one)
}

// ObserveTargetRefusal counts one probe that passed through the proxy to a target that refused it.
func (p *Probes) ObserveTargetRefusal(namespace, name string) {
	p.with(namespace, name, func(one *probeStats) { one.refusals++ })
}

// SetSharedCauses sets the gauge of probe URLs for which health verdicts are held back, because the
// failures seem to have a shared cause.
func (p *Probes) SetSharedCauses(urls int) { p.shared.Set(float64(urls)) }

// Forget drops the series of one proxy.
func (p *Probes) Forget(namespace, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.of, types.NamespacedName{Namespace: namespace, Name: name})
}

// Engine is the part of the health engine that the metrics query.
type Engine interface {
	WorkerPools() []health.WorkerPoolStats
	JudgeUp() (up, known bool)
}

// RegisterEngine registers with r the gauges of how busy the health engine is. e is queried at
// every scrape.
func RegisterEngine(r prometheus.Registerer, e Engine) error {
	s := &set{r: r}
	s.add(engine{e})
	return s.err()
}

type engine struct{ Engine }

func inFlightDesc() *prometheus.Desc {
	return newDesc("healthcheck_probes_in_flight",
		"Running probes by worker pool: slow for failing proxies and long-running probes, fast for the rest.",
		"lane")
}

func limitDesc() *prometheus.Desc {
	return newDesc("healthcheck_probes_limit", "Maximum number of concurrent probes, by worker pool.", "lane")
}

func overdueDesc() *prometheus.Desc {
	return newDesc("healthcheck_probes_overdue", "Probes that are due but have not started, by worker pool.", "lane")
}

func delayDesc() *prometheus.Desc {
	return newDesc("healthcheck_delay_seconds", "Delay of the most overdue probe, by worker pool.", "lane")
}

func judgeDesc() *prometheus.Desc {
	return newDesc("healthcheck_judge_up",
		"1 if the control URL (--judge-url) responds successfully, otherwise 0. Absent if none is configured.")
}

// Describe implements prometheus.Collector.
func (engine) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []func() *prometheus.Desc{inFlightDesc, limitDesc, overdueDesc, delayDesc, judgeDesc} {
		out <- d()
	}
}

// Collect implements prometheus.Collector.
func (e engine) Collect(out chan<- prometheus.Metric) {
	for _, pool := range e.WorkerPools() {
		out <- gaugeOf(inFlightDesc(), pool.InFlight, pool.Name)
		out <- gaugeOf(limitDesc(), pool.Limit, pool.Name)
		out <- gaugeOf(overdueDesc(), pool.Overdue, pool.Name)
		out <- prometheus.MustNewConstMetric(delayDesc(), prometheus.GaugeValue, pool.Delay.Seconds(), pool.Name)
	}

	up, known := e.JudgeUp()
	switch {
	case known && up:
		out <- gaugeOf(judgeDesc(), 1)
	case known:
		out <- gaugeOf(judgeDesc(), 0)
	}
}
