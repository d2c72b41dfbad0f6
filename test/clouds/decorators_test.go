package clouds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

type callCounter struct{ calls int }

func (c *callCounter) ProviderRequest(string, string, string, time.Duration) { c.calls++ }

func TestBudget_PostponedPollIsNeitherAFailureNorAnAnswer(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		bare, err := w.Kind.Build(w.config(), provider.Options{Name: "cloud", Owner: owner, Window: w.window}, cloudvm.Settings{Transport: w.Cloud})
		must(t, err)
		counter, opened := &callCounter{}, false
		p := instrument.WithGuard(instrument.WithMetrics(bare, "cloud", w.clock, counter), "cloud", w.clock, instrument.OnOpen(func(string, string) { opened = true }))
		ref := w.create(p, w.request())

		restore := w.always("", fakecloud.Fault{Refuse: fakecloud.Unauthorized})
		_, err = p.Get(t.Context(), ref)
		wantClass(t, "Get", err, provider.ErrDenied, "")
		restore()

		// Creations may use the whole bucket, and leave too little of it for polls for more than a
		// minute.
		for len(w.Requests()) < 300 {
			w.create(bare, w.request())
		}
		w.clock.Step(time.Hour)

		calls, requests := counter.calls, len(w.Requests())
		_, err = p.Get(t.Context(), ref)
		if provider.Reason(err) != provider.ReasonBusy || provider.RetryAfter(err) <= 0 || len(w.Requests()) != requests || counter.calls != calls || opened {
			t.Errorf("Get = %v, with %d requests and %d counted calls; the breaker has recovered: %t", err, len(w.Requests())-requests, counter.calls-calls, opened)
		}
	}, fakecloud.Hetzner)
}

func TestTracing_EveryRequestHasASpanWithoutSecrets(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		recorder := tracetest.NewSpanRecorder()
		ctx, span := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)).Tracer("test").Start(t.Context(), "reconcile")
		defer span.End()

		req := w.request()
		req.CloudInit = "#cloud-config\n# sentinel-of-the-user-data\n"
		must(t, w.provider().Create(ctx, req, w.ref(req)))

		if len(recorder.Ended()) != len(w.Requests()) {
			t.Errorf("%d requests have %d spans", len(w.Requests()), len(recorder.Ended()))
		}
		for _, s := range recorder.Ended() {
			if text := fmt.Sprint(s.Name(), s.Attributes(), s.Status()); strings.Contains(text, "sentinel") {
				t.Errorf("a span has a secret: %s", text)
			}
		}
	})
}
