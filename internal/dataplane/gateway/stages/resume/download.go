package resume

import (
	"cmp"
	"context"
	"io"
	"math"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// leastProgress is how many bytes a try must deliver in order not to count against the Site's
// maxTries. Without a minimum, a server that breaks off after a few bytes would get a request for
// every few bytes.
const leastProgress = 16 << 10

// download is one version of a response body, which is joined from one or more responses, called
// segments. It implements message.Body.
type download struct {
	stage *Stage
	// requestCtx is the context of the client's request.
	requestCtx context.Context //nolint:containedctx // the body belongs to its request
	// ctx ends when requestCtx does, or once interrupt is called.
	ctx       context.Context //nolint:containedctx // the body belongs to its request
	interrupt context.CancelFunc
	// req is a copy of original, because a held download runs while the earlier stages use the
	// request.
	req *pipeline.Request
	// original is the client's request. Only Close changes it.
	original *pipeline.Request
	// status and whole are the status of the first response, and the part of the file that it announces.
	status int
	whole  responsebody.Part
	budget *budget
	// page is nil unless the body is continued by fetching the whole page again, instead of with
	// ranges.
	page *page

	current *segment
	joiner  joiner
	history history
	// slowSwitches counts the tries that were started because the body was arriving too slowly.
	slowSwitches int
	// hopeless says that there is no point in asking the site for the rest of the body, as when the
	// file has changed.
	hopeless bool

	// held says that the body is still held back, so that the client can still be given another
	// response instead. It is cleared once, by the end of the hold or by giveUp.
	held atomic.Bool
	// replacement is a response with the whole body that the client gets in place of this download,
	// or nil.
	replacement *segment
}

// newDownload wraps the body of resp so that further requests can continue it if it breaks off. The
// response must state its length, unless it is a page that is continued by fetching it again.
func (s *Stage) newDownload(ctx context.Context, req *pipeline.Request, resp *message.Response, b *budget) *download {
	whole, resumable := responsebody.PartOf(req.Request, &resp.Head)
	if !resumable {
		whole = responsebody.Part{End: resp.Length}
	}

	d := &download{
		stage:      s,
		requestCtx: ctx,
		req:        new(*req),
		original:   req,
		status:     resp.Status,
		whole:      whole,
		budget:     b,
		hopeless:   !resumable,
	}

	d.req.Request = new(*req.Request)
	d.ctx, d.interrupt = context.WithCancel(ctx)
	d.current = &segment{response: resp, try: req.LastTry, start: whole.Start}
	d.history.responses = req.Responses
	return d
}

// newPageDownload takes over the body of resp, a page for which mayRefetch has reported true.
func (s *Stage) newPageDownload(ctx context.Context, req *pipeline.Request, resp *message.Response) *download {
	d := s.newDownload(ctx, req, resp, newBudget(req))
	d.page = new(pageOf(&resp.Head))
	d.hopeless = false
	d.budget.waste(0) // This keeps a page from getting any request beyond the limit.
	if resp.Length < 0 {
		d.whole.End = math.MaxInt64
	}
	return d
}

// Peek implements message.Body.
func (d *download) Peek(limit int, wait time.Duration) message.Prefix {
	return d.current.response.Body.Peek(limit, wait)
}

// Close implements message.Body.
func (d *download) Close() {
	if d.current.response != nil {
		d.end(d.current, "")
	}
	d.interrupt()
	d.history.writeTo(d.original)
	d.original.LastTry = d.current.try
}

// Stream implements message.Body.
func (d *download) Stream(sink message.Sink) error {
	j := &d.joiner
	*j = joiner{sink: sink, clock: d.stage.clock, delivered: d.whole.Start, end: d.whole.End}
	if d.page != nil {
		j.page = newComparison()
	}

	for {
		before := j.delivered
		next, err := d.streamCurrent()
		if j.complete || j.delivered >= j.end || j.sinkErr != nil {
			if next != nil {
				d.end(next, gatewayapi.CodeIncomplete)
			}
			return d.finish()
		}
		if d.ctx.Err() != nil && next == nil {
			return d.ctx.Err()
		}

		if j.delivered-before < leastProgress || d.page != nil {
			// Fetching a page again always counts, because it costs the whole page.
			d.countFruitless(err)
		}
		switch {
		case next != nil:
			d.end(d.current, gatewayapi.CodeOvertaken)
		case err == nil:
			// The site has sent a shorter range than was asked for, which is no fault of the exit.
			d.end(d.current, "")
			next = d.resume(nil)
		default:
			d.end(d.current, gatewayapi.CodeIncomplete)
			next = d.resume(d.current.try)
		}

		if next == nil {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		d.current = next
	}
}

// streamCurrent streams the response that currently supplies the body to the joiner. next is a
// response that has replaced it meanwhile, or nil.
func (d *download) streamCurrent() (next *segment, err error) {
	stopCutting := context.AfterFunc(d.ctx, d.current.try.Cut)
	defer stopCutting()
	d.joiner.switchTo(d.current)
	watching := d.watch()
	err = d.current.response.Body.Stream(&d.joiner)
	return watching.stop(), err
}

// countFruitless charges the download's budget of requests for the current response, which has
// delivered too few new bytes for its cost. err is the error with which that response ended.
func (d *download) countFruitless(err error) {
	if d.current.request == nil {
		d.budget.waste(0)
		return
	}

	d.budget.waste(1)
	if isSitesDoing := err == nil || d.joiner.mismatch; isSitesDoing {
		d.hopeless = d.hopeless || d.page != nil
		d.giveUp()
	}
}

// finish completes the body for the client, even if its last segment broke off after the last byte.
func (d *download) finish() error {
	j := &d.joiner
	if j.complete || j.sinkErr != nil {
		return j.sinkErr
	}
	j.End(nil)
	return j.Flush()
}

// end closes the response in s, and adds its tries to the download's history. problem is the error
// code with which its body has failed, or empty.
func (d *download) end(s *segment, problem string) {
	s.close()
	d.history.add(s, problem)
}
