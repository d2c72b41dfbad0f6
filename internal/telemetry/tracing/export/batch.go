package export

import (
	"strconv"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// Batch configures how spans are queued until they are sent. This package checks the values itself,
// because the SDK would use its environment variables unchecked, and panics on some values.
type Batch struct {
	// Queue is the largest number of spans that wait to be sent.
	Queue int
	// Size is the largest number of spans that are sent at one time.
	Size int
	// Delay is the longest time that a span waits to be sent.
	Delay time.Duration
	// Timeout is how long sending a batch may take.
	Timeout time.Duration
}

const (
	varQueue        = "OTEL_BSP_MAX_QUEUE_SIZE"
	varBatch        = "OTEL_BSP_MAX_EXPORT_BATCH_SIZE"
	varDelay        = "OTEL_BSP_SCHEDULE_DELAY"
	varBatchTimeout = "OTEL_BSP_EXPORT_TIMEOUT"

	// maxQueue is the largest allowed queue size. That many spans take about 100 MB.
	maxQueue = 1 << 16
	hour     = int(time.Hour / time.Millisecond)
)

// batch reads the environment variables of the batch processor. The defaults are OpenTelemetry's.
func (r *reader) batch() Batch {
	b := Batch{Queue: r.number(varQueue, sdktrace.DefaultMaxQueueSize, maxQueue)}
	b.Size = min(r.number(varBatch, sdktrace.DefaultMaxExportBatchSize, maxQueue), b.Queue)
	b.Delay = time.Duration(r.number(varDelay, sdktrace.DefaultScheduleDelay, hour)) * time.Millisecond
	b.Timeout = time.Duration(r.number(varBatchTimeout, sdktrace.DefaultExportTimeout, hour)) * time.Millisecond
	return b
}

// queue returns a processor that queues spans and sends them through e. It reports to failed each
// span that does not fit in the queue, and each batch that cannot be sent.
func (b Batch) queue(e sdktrace.SpanExporter, c *Counts, failed *failures) sdktrace.SpanProcessor {
	q := &queue{size: int64(b.Queue), c: c, full: failed.full}
	q.SpanProcessor = sdktrace.NewBatchSpanProcessor(counted{e, c, failed, q}, sdktrace.WithMaxQueueSize(b.Queue),
		sdktrace.WithMaxExportBatchSize(b.Size), sdktrace.WithBatchTimeout(b.Delay),
		sdktrace.WithExportTimeout(b.Timeout))
	return q
}

// number returns the value of the environment variable name if it is a number from 1 to most.
// Otherwise it returns byDefault, with a warning if the variable is set.
func (r *reader) number(name string, byDefault, most int) int {
	v := r.get(name)
	if v == "" {
		return byDefault
	}

	n, err := strconv.Atoi(v)
	if err != nil || n < 1 || n > most {
		r.warn(name, "must be a number from 1 to %d; using %d", most, byDefault)
		return byDefault
	}
	return n
}
