package tracing

import (
	"context"
	"slices"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel/trace"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
)

// These are the keys of the IDs in log lines. They are in camel case like controller-runtime's
// reconcileID, and not in the style of trace_id.
const (
	keyTraceID = "traceID"
	keySpanID  = "spanID"
)

// withIDs returns a context whose logger adds the span's trace ID and span ID to every line.
func withIDs(ctx context.Context, sc trace.SpanContext) context.Context {
	log := logf.FromContext(ctx)
	sink := log.GetSink()
	if sink == nil {
		return ctx // This logger discards everything.
	}

	t := &traced{
		LogSink: deeper(sink, 1),
		ids:     []any{keyTraceID, sc.TraceID().String(), keySpanID, sc.SpanID().String()},
	}
	if above, ok := sink.(*traced); ok {
		t.LogSink = above.LogSink
	}
	return logf.IntoContext(ctx, log.WithSink(t))
}

// Beneath returns a context in which wrap has been applied to the logger's sink. The wrapper goes
// below the sink that adds a span's IDs, so that later spans still find that sink on top and can
// replace the IDs. Beneath does not change a logger that discards everything.
func Beneath(ctx context.Context, wrap func(logr.LogSink) logr.LogSink) context.Context {
	log := logf.FromContext(ctx)
	sink := log.GetSink()
	if sink == nil {
		return ctx
	}
	if above, ok := sink.(*traced); ok {
		return logf.IntoContext(ctx, log.WithSink(&traced{wrap(above.LogSink), above.ids}))
	}
	return logf.IntoContext(ctx, log.WithSink(wrap(sink)))
}

// traced is a log sink that adds a span's IDs to every line of the sink that it wraps. WithValues
// would not do, because its values cannot be replaced: zap would write each key twice in a nested
// span. Starting again from the logger before the first span would lose the names and values that
// were added since.
type traced struct {
	logr.LogSink
	ids []any
}

// Init does nothing, because the wrapped sink is already initialized.
func (*traced) Init(logr.RuntimeInfo) {}

func (t *traced) Info(level int, msg string, keysAndValues ...any) {
	t.LogSink.Info(level, msg, t.with(keysAndValues)...)
}

func (t *traced) Error(err error, msg string, keysAndValues ...any) {
	t.LogSink.Error(err, msg, t.with(keysAndValues)...)
}

// with returns the span's IDs followed by a line's keys and values, without changing t.ids. The IDs
// come first, so that a key whose value is missing stays in the last position.
func (t *traced) with(keysAndValues []any) []any {
	return append(slices.Clip(t.ids), keysAndValues...)
}

func (t *traced) WithValues(keysAndValues ...any) logr.LogSink {
	return &traced{t.LogSink.WithValues(keysAndValues...), t.ids}
}

func (t *traced) WithName(name string) logr.LogSink {
	return &traced{t.LogSink.WithName(name), t.ids}
}

// WithCallDepth forwards the call depth to the wrapped sink, so that log lines name their real
// caller.
func (t *traced) WithCallDepth(depth int) logr.LogSink {
	return &traced{deeper(t.LogSink, depth), t.ids}
}

// deeper tells a sink to skip that many more stack frames to find the caller that logs.
func deeper(sink logr.LogSink, frames int) logr.LogSink {
	if s, ok := sink.(logr.CallDepthLogSink); ok {
		return s.WithCallDepth(frames)
	}
	return sink
}
