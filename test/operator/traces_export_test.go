package operator

import (
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/otlptest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// silentCollector starts a collector that accepts connections and never responds. It returns a
// counter of the connections, or nil if the address is in use.
func silentCollector(t *testing.T, address string) *atomic.Int32 {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Logf("not watched: %v", err)
		return nil
	}
	t.Cleanup(func() { l.Close() })

	n := &atomic.Int32{}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			defer conn.Close()
			n.Add(1)
		}
	}()
	return n
}

// TestTraces_AreSentOnlyWhenAskedFor also watches the default ports of collectors.
// TestNoSecretIsShown sends traces over HTTP.
func TestTraces_AreSentOnlyWhenAskedFor(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.1:4317", "127.0.0.1:4318"} {
		if n := silentCollector(t, address); n != nil {
			t.Cleanup(func() {
				if n.Load() > 0 {
					t.Errorf("%d connections to %s", n.Load(), address)
				}
			})
		}
	}

	for i, c := range []struct {
		name, env string
		sent      bool
	}{
		{"nothing is set", "", false},
		{"other variables are set", "OTEL_SERVICE_NAME=mine OTEL_RESOURCE_ATTRIBUTES=a=b OTEL_TRACES_SAMPLER=always_on OTEL_EXPORTER_OTLP_PROTOCOL=grpc " +
			"OTEL_EXPORTER_OTLP_METRICS_ENDPOINT=$URL OTEL_EXPORTER_OTLP_LOGS_ENDPOINT=$URL", false},
		{"the SDK is disabled", "OTEL_SDK_DISABLED=True OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=$URL OTEL_EXPORTER_OTLP_PROTOCOL=grpc", false},
		{"an endpoint is set", "OTEL_EXPORTER_OTLP_ENDPOINT=$URL OTEL_EXPORTER_OTLP_PROTOCOL=grpc", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			x, collector := newCloudOnHost(t, 140+i), otlptest.New(t)
			p := x.startWith(strings.Fields(strings.ReplaceAll(c.env, "$URL", "http://"+collector.GRPC)), "--trace-health-probes", "--log-level=2")

			x.add("one", x.vm("cloud"))
			eventually.True(t, "a lease", func() bool { return p.crawler(t, testToken).lease("", "{}").status == http.StatusCreated })
			fatal(t, p.stop(t))

			if !p.hasLogged("pass") || !p.hasLogged("request") {
				t.Error("the log lacks what it should have at this level")
			}
			key := regexp.MustCompile(`(?i)"\w*(trace|span)\w*":`).FindString(p.log.String())
			if (collector.Connections() > 0) != c.sent || (len(collector.Spans()) > 0) != c.sent || (key != "") != c.sent {
				t.Errorf("%d connections brought %d spans, and the log has the key %s", collector.Connections(), len(collector.Spans()), key)
			}
		})
	}
}

// TestACollectorDoesNotHoldUpTheEnd checks that a collector that is silent or absent delays the
// exit after SIGTERM by at most 5 s.
func TestACollectorDoesNotHoldUpTheEnd(t *testing.T) {
	t.Parallel()
	const limit, slack = 5 * time.Second, 2 * time.Second
	w := newWorld(t)

	stop := func(p *operatorProcess) time.Duration {
		p.eventually(t, "/v1/proxies", http.StatusOK) // This leaves a span to send.
		began := time.Now()
		fatal(t, p.stop(t))
		if strings.Contains(p.log.String(), "sentinel") {
			t.Error("the log shows the collector's password")
		}
		return time.Since(began)
	}

	without := stop(w.start())
	for name, protocol := range map[string]string{"HTTP": "http/protobuf", "gRPC": "grpc"} {
		for _, state := range []string{"nobody_listens", "no_answer"} {
			address := ports.Address(t)
			var heard *atomic.Int32
			if state == "no_answer" {
				heard = silentCollector(t, address)
			}
			p := w.startWith([]string{
				"OTEL_EXPORTER_OTLP_ENDPOINT=http://user:sentinel@" + address, "OTEL_EXPORTER_OTLP_PROTOCOL=" + protocol, "OTEL_BSP_SCHEDULE_DELAY=100",
				// An operator that waited for these would not stop within the test's limit.
				"OTEL_EXPORTER_OTLP_TIMEOUT=600000", "OTEL_BSP_EXPORT_TIMEOUT=600000",
			})

			p.eventually(t, "/v1/proxies", http.StatusOK)
			eventually.True(t, "an export", func() bool { return heard == nil || heard.Load() > 0 })
			timing.AtMost(t, "stop_"+state+"_"+name, stop(p), without+limit+slack)
		}
	}
}

// TestMistypedVariablesOfTraces checks that the log names each invalid variable without its value,
// and that the operator keeps running. The SDK would otherwise print the variables with their
// values, outside the structured log.
func TestMistypedVariablesOfTraces(t *testing.T) {
	t.Parallel()
	wrong := []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + ports.Address(t), "OTEL_EXPORTER_OTLP_HEADERS=Authorization: Bearer s3ntinel-of-the-header",
		"OTEL_EXPORTER_OTLP_CERTIFICATE=/nonexistent/ca.crt", "OTEL_EXPORTER_OTLP_CLIENT_KEY=/nonexistent/tls.key", "OTEL_EXPORTER_OTLP_TIMEOUT=abc",
		"OTEL_BSP_MAX_QUEUE_SIZE=9000000000000000", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=-1", "OTEL_BSP_SCHEDULE_DELAY=-5",
	}
	for _, protocol := range []string{"grpc", "http/protobuf"} {
		p := newWorld(t).startWith(append(wrong, "OTEL_EXPORTER_OTLP_PROTOCOL="+protocol))
		p.eventually(t, "/v1/proxies", http.StatusOK)
		fatal(t, p.stop(t))

		for _, variable := range wrong {
			if name, _, _ := strings.Cut(variable, "="); !strings.Contains(p.log.String(), `"reason":"`+name+": ") {
				t.Errorf("%s: %s is not named", protocol, name)
			}
		}
		if strings.Contains(p.log.String(), "s3ntinel") {
			t.Errorf("%s: the log shows the header", protocol)
		}
	}
}
