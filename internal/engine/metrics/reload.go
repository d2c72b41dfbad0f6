package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Reloads holds the metrics about reloads of the providers' configuration.
type Reloads struct {
	total      *prometheus.CounterVec
	successful prometheus.Gauge
	refused    prometheus.Gauge
	succeeded  prometheus.Gauge
}

// NewReloads registers the reload metrics with r. start is when the active configuration was read.
func NewReloads(r prometheus.Registerer, start time.Time) (*Reloads, error) {
	m := &Reloads{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "provider_config_reloads_total",
			Help: "Reloads of the providers file by result: success, refused (some providers were rejected), invalid or unreadable.",
		}, []string{"result"}),
		successful: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "provider_config_last_reload_successful",
			Help: "1 if the current providers file is fully applied, otherwise 0.",
		}),
		refused: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "provider_config_refused_entries",
			Help: "Providers whose configuration change was rejected and that keep their previous settings.",
		}),
		succeeded: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "provider_config_last_reload_success_timestamp_seconds",
			Help: "Time at which the providers file was last applied successfully.",
		}),
	}

	for _, c := range []prometheus.Collector{m.total, m.successful, m.refused, m.succeeded} {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}

	for _, result := range []string{"success", "refused", "invalid", "unreadable"} {
		m.total.WithLabelValues(result) // start at 0, so that rate() sees the first failure
	}
	m.successful.Set(1)
	m.succeeded.Set(float64(start.Unix()))
	return m, nil
}

// Reloaded counts one reload of the providers file. refused is the number of providers whose new
// configuration was rejected.
func (m *Reloads) Reloaded(result string, refused int, at time.Time) {
	m.total.WithLabelValues(result).Inc()
	m.refused.Set(float64(refused))
	if result != "success" {
		m.successful.Set(0)
		return
	}
	m.successful.Set(1)
	m.succeeded.Set(float64(at.Unix()))
}
