package metrics

import "github.com/prometheus/client_golang/prometheus"

// RegisterGateways registers the number of connected gateways with r. connected is called at every
// scrape.
func RegisterGateways(r prometheus.Registerer, connected func() (count int, expected bool)) error {
	return r.Register(gateways{
		connected: connected,
		desc: newDesc("gateways_connected", "Gateways that have reported in the last ten seconds. "+
			"Only the leader has this series, and only if it has --gateway-url or a gateway has reported to it."),
	})
}

type gateways struct {
	connected func() (count int, expected bool)
	desc      *prometheus.Desc
}

func (c gateways) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

func (c gateways) Collect(ch chan<- prometheus.Metric) {
	if count, expected := c.connected(); expected {
		ch <- gaugeOf(c.desc, count)
	}
}
