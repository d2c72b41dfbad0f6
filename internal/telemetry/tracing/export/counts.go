package export

import (
	"context"
	"sync/atomic"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// Counts counts the spans that were sent, refused and dropped. The zero value is ready for use, and
// reading it does not block.
type Counts struct {
	sent    atomic.Uint64
	refused atomic.Uint64
	dropped atomic.Uint64
}

// Sent returns how many spans a collector has accepted or the Console exporter has written. With
// both exporters, a span counts twice.
func (c *Counts) Sent() uint64 { return c.sent.Load() }

// Refused returns how many spans were in batches that could not be sent, or that no collector has
// accepted.
func (c *Counts) Refused() uint64 { return c.refused.Load() }

// Dropped returns how many spans did not fit in the queue, because they were produced faster than
// they could be sent.
func (c *Counts) Dropped() uint64 { return c.dropped.Load() }

// counted is a span exporter that counts how many spans were sent and how many could not be sent.
type counted struct {
	sdktrace.SpanExporter
	c      *Counts
	failed *failures
	// q is the queue that the exported spans come from. It is nil if spans are not queued.
	q *queue
}

// ExportSpans implements sdktrace.SpanExporter. It logs an error instead of returning it, because the SDK
// would pass it to the global handler, which may belong to another provider by then.
func (e counted) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	if e.q != nil {
		e.q.waiting.Add(-int64(len(spans)))
	}
	err := e.SpanExporter.ExportSpans(ctx, spans)
	if n := uint64(len(spans)); err != nil {
		e.c.refused.Add(n)
		e.failed.Handle(err)
	} else {
		e.c.sent.Add(n)
	}
	return nil
}

// queue is a batch processor that counts the spans that it drops. It accepts no more spans than the
// SDK's queue holds, so that the SDK never drops a span silently.
type queue struct {
	sdktrace.SpanProcessor
	size    int64
	waiting atomic.Int64
	c       *Counts
	full    func()
}

// OnEnd implements sdktrace.SpanProcessor. It does not block.
func (q *queue) OnEnd(s sdktrace.ReadOnlySpan) {
	if !s.SpanContext().IsSampled() {
		return
	}

	if q.waiting.Add(1) > q.size {
		q.waiting.Add(-1)
		q.c.dropped.Add(1)
		q.full()
		return
	}
	q.SpanProcessor.OnEnd(s)
}
