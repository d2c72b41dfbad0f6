package resume

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/responsebody"
)

// leastProgress is how much a try must deliver not to count against the Site's maxTries.
const leastProgress = 16 << 10

// segment is the body of one response.
type segment struct {
	body message.Body
	try  *exits.Try
	// start is its position in the file, and expected are its first bytes.
	start    int64
	expected []byte
	// request is nil for the first segment.
	request *pipeline.Request
	cancel  context.CancelFunc
}

func (s *segment) close() {
	if s.body != nil {
		s.body.Close()
		s.body = nil
	}
	if s.cancel != nil {
		s.cancel()
	}
}

// download is a body that consists of one or more segments. It implements message.Body.
type download struct {
	stage *Stage
	ctx   context.Context //nolint:containedctx // the body belongs to its request
	req   *pipeline.Request
	whole responsebody.Part

	current *segment
	joiner  joiner
	// fruitless counts the tries that have delivered almost nothing, and slowSwitches those that were started for more speed.
	fruitless, slowSwitches int
	// refused says that the site will not send the rest, as when the file has changed.
	refused bool
}

// Peek implements message.Body.
func (d *download) Peek(limit int, wait time.Duration) message.Prefix {
	return d.current.body.Peek(limit, wait)
}

// Close implements message.Body.
func (d *download) Close() { d.current.close() }

// Stream implements message.Body.
func (d *download) Stream(sink message.Sink) error {
	j := &d.joiner
	*j = joiner{sink: sink, clock: d.stage.clock, delivered: d.whole.Start, end: d.whole.End}
	for {
		before := j.delivered
		j.switchTo(d.current)
		watching := d.watch()
		err := d.current.body.Stream(j)
		next := watching.stop()
		if j.delivered >= j.end || j.sinkErr != nil {
			d.discard(next)
			return d.finish()
		}
		if j.delivered-before < leastProgress {
			d.fruitless++
		}
		d.current.close()
		if next == nil {
			d.req.Record.FailBody(gatewayapi.CodeIncomplete)
			next = d.resume()
		} else {
			d.req.Record.FailBody(gatewayapi.CodeOvertaken)
		}
		if next == nil {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		d.req.Record.AddResumed(&next.request.Record)
		d.req.LastTry = next.try
		d.current = next
	}
}

// finish ends a body whose last segment may have broken off after its last byte.
func (d *download) finish() error {
	j := &d.joiner
	if j.complete || j.sinkErr != nil {
		return j.sinkErr
	}
	j.End(nil)
	return j.Flush()
}

// resume returns the segment that follows a broken one, or nil.
func (d *download) resume() *segment {
	for d.mayAsk() {
		ctx, cancel := context.WithCancel(d.ctx)
		if next := d.ask(ctx); next != nil {
			next.cancel = cancel
			return next
		}
		cancel()
	}
	return nil
}

func (d *download) mayAsk() bool {
	return !d.refused && d.fruitless < d.current.try.Site().MaxTries() && d.ctx.Err() == nil && !d.req.Client.Left()
}

// ask requests the rest of the body. It returns nil unless the response is exactly that.
func (d *download) ask(ctx context.Context) *segment {
	next := d.joiner.mark()
	next.request = requestFor(d.req, d.whole, next.start, d.stage.clock.Now())
	resp, failed := d.stage.next.RoundTrip(ctx, next.request)
	if failed == nil {
		next.body = resp.Body
		next.try = next.request.LastTry
		part, resumable := responsebody.PartOf(next.request.Request, &resp.Head)
		isRest := part == responsebody.Part{Version: d.whole.Version, Start: next.start, End: d.whole.End}
		if resumable && isRest && next.request.Classification.Result == site.OK {
			return next
		}
		// A proxy may have dropped Range, but another version is the site's.
		d.refused = resumable && part.Validator != d.whole.Validator
	}
	d.fruitless += max(next.request.Responses+next.request.FailedTries, 1)
	d.discard(next)
	return nil
}

// discard closes a segment that is not used. s can be nil.
func (d *download) discard(s *segment) {
	if s != nil {
		s.close()
		s.request.Record.FailBody(gatewayapi.CodeIncomplete)
		d.req.Record.AddResumed(&s.request.Record)
	}
}
