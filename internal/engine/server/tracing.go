package server

import (
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// traced records a server span for each request except the health check. If the client sends a W3C
// traceparent, the span is a child of the client's span. The span has the route's pattern, but
// never the path, query, headers or address, which are the client's data. Log lines of the request
// name the span if it is recorded.
func traced(next handler) handler {
	var w3c propagation.TraceContext
	return func(x *exchange, r *http.Request) {
		if r.URL.Path == healthzPath || tracing.Off(r.Context()) {
			next(x, r)
			return
		}

		ctx := logf.IntoContext(r.Context(), x.log)
		method := knownMethod(r.Method)
		ctx, span := tracing.StartSpan(w3c.Extract(ctx, propagation.HeaderCarrier(r.Header)), method,
			trace.WithSpanKind(trace.SpanKindServer),
			trace.WithAttributes(attribute.String("http.request.method", method)))
		defer span.End()

		if span.IsRecording() {
			x.log = logf.FromContext(ctx)
			defer func() { describe(span, method, x) }()
		}
		next(x, r.WithContext(ctx))
	}
}

// describe adds the status and the route to span, once the response has been written.
func describe(span trace.Span, method string, x *exchange) {
	status := x.status
	if status == 0 { // a panic, to which recoverPanic responds
		status = http.StatusInternalServerError
	}
	span.SetAttributes(attribute.Int("http.response.status_code", status))
	if x.route != "" {
		span.SetName(method + " " + x.route)
		span.SetAttributes(attribute.String("http.route", x.route))
	}

	if status >= http.StatusInternalServerError { // a 4xx status is the client's mistake, not a failure of the server
		span.SetStatus(codes.Error, "")
	}
}
