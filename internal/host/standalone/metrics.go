package standalone

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// gatewayMetricsPrefix begins the gateway's own metrics. Those of its process have the same names
// as the operator's, and are left out.
const gatewayMetricsPrefix = "egress_gateway_"

// metricsSources are the loopback addresses at which the operator and the gateway serve their
// metrics. They are empty without MetricsListen.
type metricsSources struct{ operator, gateway string }

// serveMetrics chooses the sources, and serves what they have at MetricsListen until the supervisor
// stops.
func (s *supervisor) serveMetrics(ctx context.Context) error {
	if !s.MetricsListen.IsValid() {
		return nil
	}

	for _, source := range []*string{&s.metrics.operator, &s.metrics.gateway} {
		port, err := s.reservePort()
		if err != nil {
			return err
		}
		*source = loopback(port)
	}

	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.MetricsListen.String())
	if err != nil {
		return fmt.Errorf("--metrics-listen: %w", err)
	}

	s.running.Metrics = urlOf(boundAt(s.MetricsListen, l)) + "/metrics"
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.metrics)
	server := &http.Server{
		Handler:        mux,
		ReadTimeout:    10 * time.Second,
		WriteTimeout:   time.Minute,
		MaxHeaderBytes: 8 << 10,
	}
	go server.Serve(l) //nolint:errcheck // it ends with Close
	s.onStop(func() { _ = server.Close() })
	return nil
}

// ServeHTTP fails unless both sources respond, so that the scraper sees a program that is down.
func (m metricsSources) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var bodies []io.Reader
	for _, address := range []string{m.operator, m.gateway} {
		body, err := scrape(r.Context(), address)
		if err != nil {
			http.Error(w, "the operator or the gateway does not respond", http.StatusServiceUnavailable)
			return
		}
		defer body.Close() //nolint:errcheck // only read
		bodies = append(bodies, body)
	}

	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, err := io.Copy(w, bodies[0])
	lines := bufio.NewScanner(bodies[1])
	for lines.Scan() {
		if name := strings.TrimPrefix(strings.TrimPrefix(lines.Text(), "# HELP "),
			"# TYPE "); strings.HasPrefix(name, gatewayMetricsPrefix) {
			fmt.Fprintln(w, lines.Text())
		}
	}

	if err != nil || lines.Err() != nil {
		panic(http.ErrAbortHandler) // A part must not pass for the whole.
	}
}

func scrape(ctx context.Context, address string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return nil, err
	}

	res, err := http.DefaultClient.Do(req) // It uses no proxy for loopback.
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		_ = res.Body.Close()
		return nil, fmt.Errorf("it responded with %s", res.Status)
	}
	return res.Body, nil
}
