package egressgateway

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
)

const namespace = "egress_gateway"

// metrics are the gateway's Prometheus metrics. They have no label for a proxy, principal or
// target, because the number of such values is not bounded. /v1/usage has the totals for each.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	ok       prometheus.Counter
}

func newMetrics(g *gateway.Gateway, connections func() int) *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), requests: prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "requests_total",
		Help: "Tunnels and plain requests, by the gateway's error code or ok.",
	}, []string{"code"})}
	m.ok = m.requests.WithLabelValues("ok")
	m.registry.MustRegister(m.requests, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	gauge := func(name, help string, value func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: namespace,
			Name:      name,
			Help:      help,
		}, value))
	}

	counter := func(name, help string, value func(gateway.Stats) int64) {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace,
			Name:      name,
			Help:      help,
		}, func() float64 { return float64(value(g.Stats())) }))
	}

	counter("sent_bytes_total", "Bytes sent to proxies.", func(s gateway.Stats) int64 { return s.BytesUp })
	counter("received_bytes_total", "Bytes received from proxies.", func(s gateway.Stats) int64 { return s.BytesDown })
	counter("upstream_failures_total",
		"Tries that a proxy failed, whether or not another proxy then succeeded.",
		func(s gateway.Stats) int64 { return s.UpstreamFailures })

	for result, value := range map[site.Result]func(gatewayapi.Results) int64{
		site.OK:          func(r gatewayapi.Results) int64 { return r.OK },
		site.Banned:      func(r gatewayapi.Results) int64 { return r.Banned },
		site.RateLimited: func(r gatewayapi.Results) int64 { return r.RateLimited },
	} {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace, Name: "inspected_requests_total",
			ConstLabels: prometheus.Labels{"result": string(result)},
			Help:        "Inspected requests, by the result of the response that the client got: ok, banned or rate_limited.",
		}, func() float64 { return float64(value(g.Stats().Results)) }))
	}

	counter("inspected_tries_total", "Responses of sites to inspected requests, their retries and control requests, and failed tries at a price per request.", func(s gateway.Stats) int64 {
		return s.Results.Tries
	})
	counter("blocked_tries_total",
		"Responses of sites that were banned or rate limited, whether or not the client got them.",
		func(s gateway.Stats) int64 { return s.Results.BlockedTries })
	counter("mirror_fallbacks_total",
		"Connections to sites that used Go's TLS handshake, because the client's own could not be mirrored.",
		func(s gateway.Stats) int64 { return s.MirrorFallbacks })
	counter("control_requests_total", "Requests that the gateway sent on its own to test an exit or a URL.",
		func(s gateway.Stats) int64 { return s.Controls })
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Namespace: namespace, Name: "pace_wait_seconds_total",
		Help: "Time that requests have waited for their turn at a paced site.",
	}, func() float64 { return g.Stats().TotalWait.Seconds() }))

	for reason := range g.Stats().Sent {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace, Name: "sent_requests_total", ConstLabels: prometheus.Labels{"reason": reason},
			Help: "Requests sent towards sites, including cancelled ones, by reason: first, retry, second_try, resume, control, page_check or robots. " +
				"Those inside uninspected tunnels are not seen.",
		}, func() float64 { return float64(g.Stats().Sent[reason]) }))
	}

	for _, cause := range gatewayapi.MoveCauses() {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace, Name: "session_moves_total", ConstLabels: prometheus.Labels{"cause": string(cause)},
			Help: "Moves of sessions to another exit, by cause: broken, gone, draining, expired, rejected, cooldown, budget or other.",
		}, func() float64 { return float64(g.Stats().SessionMoves[cause]) }))
	}

	for call := range g.Stats().FailedCalls {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace, Name: "operator_call_failures_total", ConstLabels: prometheus.Labels{"call": call},
			Help: "Requests to the operator that failed, by call: report, pace, lease, sign or recent.",
		}, func() float64 { return float64(g.Stats().FailedCalls[call]) }))
	}

	for state, count := range map[string]func() float64{
		"untroubled": func() float64 { return float64(g.Stats().Evictions.Untroubled) },
		"troubled":   func() float64 { return float64(g.Stats().Evictions.Troubled) },
		"stated_end": func() float64 { return float64(g.Stats().Evictions.StatedEnd) },
	} {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: namespace, Name: "evicted_sites_total", ConstLabels: prometheus.Labels{"state": state},
			Help: "Sites whose pauses and evidence were forgotten because their table was full, by state: untroubled, troubled or stated_end.",
		}, count))
	}

	gauge("pace_waiting_requests", "Requests that wait for their turn at a paced site.", func() float64 {
		return float64(g.Stats().Queued)
	})
	gauge("memory_budget_used_bytes", "Memory that is reserved for inspected traffic.", func() float64 {
		return float64(g.Stats().MemoryUsed)
	})
	gauge("memory_waiting_requests", "Inspected requests that wait for memory.", func() float64 {
		return float64(g.Stats().WaitingForMemory)
	})
	gauge("cache_used_bytes", "Memory that the cache of scripts, styles and fonts uses.", func() float64 {
		return float64(g.Stats().CacheUsed)
	})
	gauge("blocked_groups", "Groups of exits that a site refuses, counted once for each site.", func() float64 {
		return float64(g.Stats().BlockedGroups)
	})
	gauge("connections", "Open client connections.", func() float64 { return float64(connections()) })
	gauge("sessions", "Cached sessions.", func() float64 { return float64(g.Stats().Sessions) })
	gauge("available_proxies", "Proxies that take new connections.", func() float64 {
		return float64(g.Stats().Available)
	})
	gauge("view_age_seconds", "Time since the last update from the operator.", func() float64 {
		return g.Stats().ViewAge.Seconds()
	})
	gauge("operator_connected", "1 while the operator is sending updates, and 0 while the gateway serves from its last view.", func() float64 {
		if g.Stats().Connected {
			return 1
		}
		return 0
	})
	return m
}

func (m *metrics) observe(f *message.Failure) {
	if f == nil {
		m.ok.Inc()
		return
	}
	m.requests.WithLabelValues(f.Code).Inc()
}

// server serves the metrics and the health endpoints.
func (m *metrics) server(checkReady func() error) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := checkReady(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ok\n"))
	})

	return &http.Server{
		Handler:        mux,
		ReadTimeout:    5 * time.Second,
		WriteTimeout:   10 * time.Second,
		MaxHeaderBytes: 8 << 10,
	}
}
