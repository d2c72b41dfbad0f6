// Package tracing starts spans, and ties log lines and HTTP requests to them.
//
// All functions use the tracer provider of the span in the context, or otel's global provider if
// the context has no span. Until a provider is installed, spans are no-ops and loggers are
// unchanged.
//
// Secrets (credentials, cloud-init, tokens) must reach no name, attribute, event or status of a span.
package tracing

import (
	"context"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// scope is the instrumentation scope, which names the library that created a span.
const scope = "github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"

// uninstalled is otel's default global provider, which is in use until a real provider is
// installed.
var uninstalled = otel.GetTracerProvider()

// Off reports whether tracing is off for ctx, so that no span that is started with ctx can be
// recorded. A hot path can then skip preparing a span.
func Off(ctx context.Context) bool {
	return otel.GetTracerProvider() == uninstalled && !trace.SpanContextFromContext(ctx).IsValid()
}

// Start starts an internal span with attributes; see StartSpan.
func Start(ctx context.Context, name string, attrs ...attribute.KeyValue) (context.Context, trace.Span) {
	return StartSpan(ctx, name, trace.WithAttributes(attrs...))
}

// StartSpan starts a child of the span in ctx, or a new trace if ctx has no span. The caller ends
// the span. StartSpan does not block.
//
// The returned context carries the span. If the span is recorded, the context's logger also adds
// the keys traceID and spanID to every line, replacing the IDs of any parent span. A span that is
// not recorded cannot be looked up, so it adds no keys.
func StartSpan(ctx context.Context, name string, opts ...trace.SpanStartOption) (context.Context, trace.Span) {
	if Off(ctx) {
		return ctx, trace.SpanFromContext(ctx)
	}
	ctx, span := tracerOf(ctx).Start(ctx, name, opts...)
	if span.IsRecording() {
		ctx = withIDs(ctx, span.SpanContext())
	}
	return ctx, span
}

// tracerOf returns the tracer that created the span in ctx. If ctx has no span, or a span from
// another process, it returns a tracer of the global provider.
func tracerOf(ctx context.Context) trace.Tracer {
	parent := trace.SpanFromContext(ctx)
	if sc := parent.SpanContext(); sc.IsValid() && !sc.IsRemote() {
		return parent.TracerProvider().Tracer(scope)
	}
	return otel.GetTracerProvider().Tracer(scope)
}
