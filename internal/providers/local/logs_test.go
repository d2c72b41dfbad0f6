//go:build linux

package local_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// traceAndLog runs call in a trace. It returns the child spans as "name status" and the log lines
// as "level op message".
func traceAndLog(t *testing.T, call func(context.Context) error) (spans, lines []string) {
	t.Helper()
	recorder := tracetest.NewSpanRecorder()
	ctx, parent := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)).Tracer("test").Start(t.Context(),
		"call")
	_ = call(logr.NewContext(ctx, funcr.NewJSON(func(text string) {
		var line map[string]any
		must(t, json.Unmarshal([]byte(text), &line))
		if line["logger"] != "local" || line["provider"] != "hosts" || strings.Contains(text, "sentinel") {
			t.Errorf("the line lacks its logger or provider, or shows credentials: %s", text)
		}
		lines = append(lines, fmt.Sprint(line["level"], " ", line["op"], " ", line["msg"]))
	}, funcr.Options{Verbosity: 10})))

	for _, s := range recorder.Ended() {
		if s.Parent().SpanID() != parent.SpanContext().SpanID() {
			t.Errorf("%s is not a child of the call's span", s.Name())
		}
		spans = append(spans, s.Name()+" "+s.Status().Code.String())
	}
	return spans, lines
}

func TestProvider_LogsAndTracesEveryCall(t *testing.T) {
	t.Parallel()
	w := newWorld(providertest.Go(t))
	p, req := w.provider(), w.request()
	req.Credentials = &provider.Credentials{Username: "sentinel-user", Password: "sentinel-password", Revision: "1"}
	ref := w.ref(req, 1)
	const lock = "local.lock Unset"
	for _, tc := range []struct {
		call         func(context.Context) error
		spans, lines []string
	}{
		{
			func(ctx context.Context) error { return p.Create(ctx, req, ref) },
			[]string{lock, "local.start Unset"},
			[]string{"2 create host call", "2 create slot", "2 create host call", "1 create call succeeded"},
		},
		{
			func(ctx context.Context) error { _, err := p.Get(ctx, ref); return err },
			[]string{lock}, []string{"2 get host call", "2 get instance", "1 get call succeeded"},
		},
		{
			func(ctx context.Context) error { _, err := p.ListByTag(ctx); return err },
			[]string{lock}, []string{"2 list host call", "2 list instances", "1 list call succeeded"},
		},
		{
			func(ctx context.Context) error { return p.UpdateCredentials(ctx, ref, *req.Credentials) },
			[]string{lock}, []string{"2 updatecredentials host call", "1 updatecredentials call succeeded"},
		},
		{
			func(ctx context.Context) error { p.Check(ctx); return nil },
			[]string{lock}, []string{"2 check host call", "2 check host ready"},
		},
		{
			func(ctx context.Context) error { return p.Delete(ctx, ref) },
			[]string{lock, "local.stop Unset", lock},
			[]string{"2 delete host call", "2 delete host call", "2 delete host call", "1 delete call succeeded"},
		},
		{
			func(ctx context.Context) error { must(t, os.Remove(w.dir)); return p.Create(ctx, req, ref) },
			[]string{"local.lock Error"}, []string{"1 create host call failed", "1 create call failed"},
		},
		{
			func(ctx context.Context) error { p.Check(ctx); return nil },
			[]string{"local.lock Error"}, []string{"1 check host call failed", "1 check host not ready"},
		},
	} {
		if spans, lines := traceAndLog(t, tc.call); !slices.Equal(spans, tc.spans) || !slices.Equal(lines, tc.lines) {
			t.Errorf("got the spans %q and lines %q, want %q and %q", spans, lines, tc.spans, tc.lines)
		}
	}
}
