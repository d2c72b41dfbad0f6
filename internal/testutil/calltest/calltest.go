// Package calltest records the spans and log lines of provider calls, and checks what holds for the
// calls of every provider.
package calltest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
)

// Caller calls a provider inside a trace, as the reconciler does.
type Caller struct {
	// Provider has the tracing decorator.
	Provider provider.Provider
	// Context holds the span above the calls.
	Context context.Context //nolint:containedctx // it ends with the test
	Spans   *tracetest.SpanRecorder

	t         *testing.T
	typ, name string
	secret    *regexp.Regexp
}

// New returns a Caller of the provider with that type and name. No span, log line, result or error
// may match secret.
func New(t *testing.T, p provider.Provider, typ, name string, secret *regexp.Regexp) *Caller {
	c := &Caller{
		Provider: instrument.WithTracing(p, name),
		Spans:    tracetest.NewSpanRecorder(),
		t:        t,
		typ:      typ,
		name:     name,
		secret:   secret,
	}
	c.Context, _ = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(c.Spans)).Tracer("test").Start(t.Context(), "pass") //nolint:spancheck // only its children are recorded
	return c
}

// Call is what one call has left.
type Call struct {
	Err  error
	Span sdktrace.ReadOnlySpan
	// Below are the spans inside the call, in the order in which they ended.
	Below []sdktrace.ReadOnlySpan
	Log   *logtest.Recorder
	t     *testing.T
}

// Create calls the provider's method of that name, and so do Get, List and Delete.
func (c *Caller) Create(req provider.CreateRequest, ref provider.Ref) Call {
	c.t.Helper()
	return c.Do("create", ref.ID, func(ctx context.Context) (any, error) {
		return nil, c.Provider.Create(ctx, req, ref)
	})
}

// Get is like Create.
func (c *Caller) Get(ref provider.Ref) Call {
	c.t.Helper()
	return c.Do("get", ref.ID, func(ctx context.Context) (any, error) { return c.Provider.Get(ctx, ref) })
}

// List is like Create.
func (c *Caller) List() Call {
	c.t.Helper()
	return c.Do("list", "", func(ctx context.Context) (any, error) { return c.Provider.ListByTag(ctx) })
}

// Delete is like Create.
func (c *Caller) Delete(ref provider.Ref) Call {
	c.t.Helper()
	return c.Do("delete", ref.ID, func(ctx context.Context) (any, error) { return nil, c.Provider.Delete(ctx, ref) })
}

// Do makes one call, whose span is named provider.<op>, with a logger of its own. id is empty
// unless it is about one instance.
func (c *Caller) Do(op, id string, do func(context.Context) (any, error)) Call {
	c.t.Helper()
	c.Spans.Reset()
	log := logtest.NewRecorder(c.t, c.secret)
	result, err := do(log.Into(c.Context))
	spans := c.Spans.Ended()
	if len(spans) == 0 || spans[len(spans)-1].Name() != "provider."+op {
		c.t.Fatalf("got %d spans, want provider.%s to end last", len(spans), op)
	}

	call := Call{Err: err, Span: spans[len(spans)-1], Below: spans[:len(spans)-1], Log: log, t: c.t}
	shown, ids := fmt.Sprintf("%+v %+v", result, err), map[any]bool{}
	for _, s := range spans {
		shown += fmt.Sprint(s.Name(), s.Attributes(), s.Status(), s.Events(), s.Links())
		ids[s.SpanContext().SpanID().String()] = true
	}

	if c.secret.MatchString(shown) {
		c.t.Errorf("%s shows a secret: %s", op, shown)
	}

	for _, s := range call.Below {
		if !ids[s.Parent().SpanID().String()] || s.StartTime().Before(call.Span.StartTime()) ||
			s.EndTime().After(call.Span.EndTime()) {
			c.t.Errorf("%s is not inside the span of %s", s.Name(), op)
		}
	}

	failed := err != nil && provider.Class(err) != provider.ErrNotFound
	if a := Attributes(call.Span); a["provider.name"] != c.name ||
		a["provider.result"] != provider.ClassName(err) || (call.Span.Status().Code == codes.Error) != failed {
		c.t.Errorf("%s returned %v, and its span has the status %v and %v", op, err, call.Span.Status(), a)
	}

	for _, line := range log.Lines {
		about, _ := line["id"].(string)
		if line["logger"] != c.typ || line["provider"] != c.name ||
			line["op"] != strings.ReplaceAll(op, "_", "") || about != id || line["reconcileID"] != "r" ||
			line["traceID"] != call.Span.SpanContext().TraceID().String() || !ids[line["spanID"]] {
			c.t.Errorf("the line %v does not name its call and span", line)
		}
	}
	return call
}

// Attributes returns a span's attributes as text.
func Attributes(s sdktrace.ReadOnlySpan) map[string]string {
	out := map[string]string{}
	for _, a := range s.Attributes() {
		out[string(a.Key)] = a.Value.String()
	}
	return out
}

// WantRequests checks that the spans inside the call are these HTTP requests, each as "GET pods
// 200". resource finds the middle word in a URL's path, as its first group.
func (c Call) WantRequests(resource *regexp.Regexp, want ...string) {
	c.t.Helper()
	var got []string
	for _, s := range c.Below {
		a := Attributes(s)
		match := resource.FindStringSubmatch(a["url.full"])
		if match == nil || strings.Contains(a["url.full"], "?") ||
			s.Name() != "HTTP "+a["http.request.method"] || s.SpanKind() != trace.SpanKindClient ||
			s.Parent().SpanID() != c.Span.SpanContext().SpanID() {
			c.t.Fatalf("%s with %v is not a request of %s", s.Name(), a, c.Span.Name())
		}
		got = append(got, strings.TrimSpace(a["http.request.method"]+" "+match[1]+" "+a["http.response.status_code"]))
	}

	if !slices.Equal(got, want) {
		c.t.Errorf("%s has the requests %q, want %q", c.Span.Name(), got, want)
	}
}

// WantLines checks the log lines of one verbosity. Each is given as its message and the values of
// the usual keys.
func (c Call) WantLines(level int, want ...string) {
	c.t.Helper()
	if got := c.Log.At(level, "msg", "class", "verb", "resource", "call", "absent",
		"state", "count"); !slices.Equal(got, want) {
		c.t.Errorf("%s logs %q at V(%d), want %q", c.Span.Name(), got, level, want)
	}
}

// WantNoTrace checks that use, which calls a provider outside any trace, logs without trace IDs and
// starts no span with the global tracer provider.
func WantNoTrace(t *testing.T, use func(context.Context)) {
	t.Helper()
	spans, log := tracetest.NewSpanRecorder(), logtest.NewRecorder(t, regexp.MustCompile(`"traceID"`))
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	defer otel.SetTracerProvider(noop.NewTracerProvider())
	use(log.Into(t.Context()))
	if len(spans.Started()) > 0 || len(log.Lines) == 0 {
		t.Errorf("got %d spans and %d lines, want only lines", len(spans.Started()), len(log.Lines))
	}
}
