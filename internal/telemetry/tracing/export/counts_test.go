package export_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing/export"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/otlptest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// Each span is counted as sent, refused or dropped. The cause is logged once, without quoting the
// collector.
func TestEverySpanIsAccountedFor(t *testing.T) {
	tier.Standard(t)
	// The export to the slow collector outlives its provider, and ends with its own timeout.
	t.Cleanup(func() { eventually.Succeeds(t, "the exporters to end", func() error { return goleak.Find() }) })

	const batches, each = 50, 2 // a span and one below
	answer := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "the s3cret words of a collector", status)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}

	nobody := ports.Address(t)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(secure.Close)

	stuck := make(chan struct{})
	hanging := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-stuck }))
	t.Cleanup(func() { close(stuck); hanging.Close() })

	r := otlptest.New(t)
	for reason, tc := range map[string]struct {
		endpoint, queue   string
		sent, refused     uint64
		dropped           bool
		says              string
		protocol, timeout string
	}{
		"taken": {endpoint: "http://" + r.HTTP, sent: batches * each},
		"bad request": {
			endpoint: "http://" + answer(http.StatusBadRequest),
			refused:  batches * each, says: `"reason"="HTTP 400"`,
		},
		"no rights": {
			endpoint: "http://" + answer(http.StatusForbidden),
			refused:  batches * each, says: `"reason"="HTTP 403"`,
		},
		"nobody": {
			endpoint: "http://" + nobody, refused: batches * each,
			says: `"reason"="connection refused"`, timeout: "500",
		},
		"nobody, by gRPC": {
			endpoint: "http://" + nobody, refused: batches * each,
			says: `"reason"="gRPC `, protocol: export.GRPC, timeout: "500",
		},
		"not trusted": {
			endpoint: "https://" + secure.Listener.Addr().String(), refused: batches * each,
			says: `"reason"="the collector's certificate is not trusted"`,
		},
		"slow": {
			endpoint: "http://" + hanging.Listener.Addr().String(), queue: "10",
			dropped: true, says: "come faster",
		},
	} {
		t.Run(reason, func(t *testing.T) {
			var counts export.Counts
			l := &lines{}
			v := map[string]string{
				"OTEL_EXPORTER_OTLP_ENDPOINT": tc.endpoint,
				"OTEL_BSP_MAX_QUEUE_SIZE":     tc.queue, "OTEL_BSP_SCHEDULE_DELAY": "50",
				"OTEL_EXPORTER_OTLP_PROTOCOL": tc.protocol, "OTEL_EXPORTER_OTLP_TIMEOUT": tc.timeout,
			}
			stop := startCounted(t, l, &bytes.Buffer{}, v, &counts)
			for range batches {
				span(t, "work")
			}

			stop()
			sent, refused, dropped := counts.Sent(), counts.Refused(), counts.Dropped()
			t.Logf("%d sent, %d refused, %d dropped", sent, refused, dropped)
			if tc.dropped {
				// At most ten wait, and as many are being sent.
				if dropped < batches*each-20 || sent > 0 {
					t.Errorf("%d sent, %d dropped", sent, dropped)
				}
			} else if sent != tc.sent || refused != tc.refused || dropped != 0 {
				t.Errorf("%d sent, %d refused, %d dropped, want %d and %d and none",
					sent, refused, dropped, tc.sent, tc.refused)
			}

			log := l.String()
			if n := strings.Count(log, "tracing: spans are"); tc.says == "" && n > 0 ||
				tc.says != "" && (n < 1 || !strings.Contains(log, tc.says)) {
				t.Errorf("log, want %q:\n%s", tc.says, log)
			}
			if strings.Contains(log, "s3cret") {
				t.Errorf("the collector's words are in the log:\n%s", log)
			}
		})
	}
}

// An export can outlive the stop of its provider. Its failure must not silence those of the next one.
func TestAFailureIsLoggedByItsOwnProvider(t *testing.T) {
	release := make(chan struct{})
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-release
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer collector.Close()
	settings := map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.URL}

	first, second := &lines{}, &lines{}
	stopFirst := startCounted(t, first, &bytes.Buffer{}, settings, nil)
	span(t, "work")
	stopSecond := startCounted(t, second, &bytes.Buffer{}, settings, nil)
	close(release)
	stopFirst()
	stopSecond()

	if !strings.Contains(first.String(), "HTTP 400") || strings.Contains(second.String(), "HTTP 400") {
		t.Errorf("the first provider has logged\n%s\nand the second\n%s", first, second)
	}
}

// A dropped span must not keep a slot in the queue.
func TestRoomInTheQueueComesBack(t *testing.T) {
	r := otlptest.New(t)
	var counts export.Counts
	l := &lines{}
	stop := startCounted(t, l, &bytes.Buffer{}, map[string]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT": "http://" + r.HTTP,
		"OTEL_BSP_MAX_QUEUE_SIZE":     "4", "OTEL_BSP_SCHEDULE_DELAY": "10",
	}, &counts)

	if !eventually.Holds(func() bool { span(t, "work"); return counts.Sent() >= 100 }) {
		t.Errorf("%d sent, %d dropped, %d refused: the queue of 4 stays full",
			counts.Sent(), counts.Dropped(), counts.Refused())
	}
	stop()
}
