package tracing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Transport wraps next so that each request gets a client span "HTTP <method>". The span lasts from
// before the first byte is sent until the response's body has been read or closed.
//
//   - A request whose context has no recorded span is passed on untraced, so that watches, token
//     renewals and similar requests do not become traces of their own.
//   - Spans show URLs without the user, query and fragment, which can hold signatures. For a
//     request without a response, the span shows only the kind of failure, because only the caller
//     can tell which parts of the error's text are secret. next gets the complete request, and the
//     caller gets the original error.
//   - Requests are sent without a traceparent header. The API server starts its own trace whatever
//     that header says, and other servers should not learn about this process's traces.
func Transport(next http.RoundTripper) http.RoundTripper {
	return &transport{next: next, traced: otelhttp.NewTransport(restoringTransport{next},
		otelhttp.WithSpanNameFormatter(func(_ string, r *http.Request) string { return "HTTP " + r.Method }),
		otelhttp.WithPropagators(propagation.NewCompositeTextMapPropagator()),
		// Record no metrics here. The callers count their own requests, because only they know what
		// each request is for.
		otelhttp.WithMeterProvider(metricnoop.NewMeterProvider()),
	)}
}

type transport struct {
	next   http.RoundTripper
	traced http.RoundTripper
}

// RoundTrip hides the secret parts of the URL and the text of errors from the instrumentation,
// which would write them into the span. The caller still gets the original error.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !trace.SpanFromContext(r.Context()).IsRecording() || r.URL == nil {
		return t.next.RoundTrip(r)
	}

	x := &exchange{url: r.URL}
	shown := r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x))
	shown.URL = &url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path, RawPath: r.URL.RawPath}
	resp, err := t.traced.RoundTrip(shown)
	if x.err != nil {
		return nil, x.err
	}
	return resp, err
}

// WrappedRoundTripper returns the wrapped transport, which client-go looks for behind wrappers.
func (t *transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// CloseIdleConnections closes the idle connections of the wrapped transport. It also looks behind
// client-go's wrappers, which do not forward the call.
func (t *transport) CloseIdleConnections() {
	for rt := t.next; rt != nil; {
		if c, ok := rt.(interface{ CloseIdleConnections() }); ok {
			c.CloseIdleConnections()
			return
		}

		w, ok := rt.(interface{ WrappedRoundTripper() http.RoundTripper })
		if !ok {
			return
		}
		rt = w.WrappedRoundTripper()
	}
}

// exchange carries the full URL and the original error of one request past the instrumentation,
// which must see neither.
type exchange struct {
	url *url.URL
	err error
}

type exchangeKey struct{}

// restoringTransport sits below the instrumentation. It restores the request's full URL before it
// sends the request.
type restoringTransport struct{ next http.RoundTripper }

func (u restoringTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	x, ok := r.Context().Value(exchangeKey{}).(*exchange)
	if !ok {
		return u.next.RoundTrip(r)
	}

	whole := r.WithContext(r.Context())
	whole.URL = x.url
	resp, err := u.next.RoundTrip(whole)
	if err != nil {
		x.err = err
		return nil, redactedError{err}
	}
	return resp, nil
}

// redactedError wraps an error so that it shows only the kind of failure, and not the original
// text.
type redactedError struct{ err error }

func (v redactedError) Error() string {
	if errors.Is(v.err, context.Canceled) {
		return "canceled"
	}
	if timeout, ok := errors.AsType[net.Error](v.err); ok && timeout.Timeout() {
		return "timed out"
	}
	return "no answer"
}

// ErrorType returns the value of the span attribute error.type. That is the step of the connection
// that failed, or else the type of the innermost cause.
func (v redactedError) ErrorType() string {
	if op, ok := errors.AsType[*net.OpError](v.err); ok {
		return "net." + op.Op
	}
	err := v.err
	for cause := errors.Unwrap(err); cause != nil; cause = errors.Unwrap(err) {
		err = cause
	}
	return fmt.Sprintf("%T", err)
}
