package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

// Requests are the metrics of the discovery API.
type Requests struct {
	total    *prometheus.CounterVec
	duration *prometheus.HistogramVec
	tls      *prometheus.CounterVec
}

func newRequests(s *set) *Requests {
	q := &Requests{
		total: s.counter("discovery_requests_total",
			"Lease API requests by route and response status. The route is unmatched for unknown paths and invalid tokens.",
			"route", "code"),
		duration: s.histogram("discovery_request_duration_seconds",
			"Duration of lease API requests, including time spent waiting for a proxy.",
			prometheus.ExponentialBuckets(0.0005, 4, 9), "route"),
		tls: s.counter("discovery_tls_handshake_failures_total",
			"Failed TLS handshakes with the lease API, by reason: not_tls, rejected_by_client (usually an untrusted certificate), timeout or other.", "reason"),
	}

	for _, reason := range connlimit.HandshakeReasons() {
		q.tls.WithLabelValues(reason) // start at 0, so that rate() sees the first failure
	}
	return q
}

// HandshakeFailed counts one failed TLS handshake with a client.
func (q *Requests) HandshakeFailed(reason string) { q.tls.WithLabelValues(reason).Inc() }

// Request counts one request to the discovery API.
func (q *Requests) Request(route string, status int, took time.Duration) {
	q.total.WithLabelValues(route, strconv.Itoa(status)).Inc()
	q.duration.WithLabelValues(route).Observe(took.Seconds())
}

// RegisterConnections registers with r a gauge of the open connections to the discovery API. count
// is called at every scrape.
func RegisterConnections(r prometheus.Registerer, count func() int) error {
	s := &set{r: r}
	s.value("discovery_connections", "Open connections to the lease API.", func() float64 { return float64(count()) })
	return s.err()
}
