package resume

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// resume asks the site for the rest of the body, and returns the response that continues the current one
// as a new segment, or nil. Its requests avoid the exit of the try broken, which can be nil.
func (d *download) resume(broken *exits.Try) *segment {
	for d.mayAsk() {
		next := d.ask(d.ctx, broken)
		if next.continues {
			return next
		}
		if !d.replaceWith(next) {
			d.end(next, gatewayapi.CodeIncomplete)
			d.giveUp()
		}
	}

	d.giveUp()
	return nil
}

func (d *download) mayAsk() bool { return !d.hopeless && !d.joiner.isTooLong() && d.maySend() }

func (d *download) maySend() bool {
	return d.budget.allows() && d.ctx.Err() == nil && !d.req.Client.Left()
}

// ask requests the rest of the body. The request counts against the budget unless its response
// continues the body. It avoids the exit of the try broken, which can be nil. ctx bounds only the
// wait for the response.
func (d *download) ask(ctx context.Context, broken *exits.Try) *segment {
	next := &segment{seam: d.joiner.seam()}
	next.request = d.requestFrom(next.seam.start)
	next.request.Continues = broken
	next.request.MaxTries = d.budget.maxTries()
	next.request.Responses = d.history.responses
	next.response = d.send(ctx, next.request)
	next.try = next.request.LastTry

	tries := next.request.Responses - d.history.responses + next.request.FailedTries
	d.history.responses = next.request.Responses
	if next.isAnswered() {
		d.locate(next)
	}

	if next.continues {
		d.budget.addRetries(next.request)
	} else {
		d.budget.waste(max(tries, 1))
	}
	return next
}

// requestFrom returns a request whose response should have the body from start on.
func (d *download) requestFrom(start int64) *pipeline.Request {
	if d.page != nil {
		return refetchOf(d.req, d.stage.clock.Now())
	}
	return requestFor(d.req, d.whole, start, d.stage.clock.Now())
}

// send passes req to the next stage, and returns nil if it fails. The response is not cancelled
// when ctx or the download d ends, because it may replace the whole download.
func (d *download) send(ctx context.Context, req *pipeline.Request) *message.Response {
	own, cancel := context.WithCancel(d.requestCtx)
	stopCancelling := context.AfterFunc(ctx, cancel)
	defer stopCancelling()

	resp, failed := d.stage.next.RoundTrip(own, req)
	if failed != nil {
		cancel()
		return nil
	}
	resp.Body = cancellingBody{resp.Body, cancel}
	return resp
}

// locate finds out whether the response in s continues the body that is being downloaded, and
// records the result in s.
func (d *download) locate(s *segment) {
	head := &s.response.Head
	if d.page != nil {
		s.continues = head.Status == d.status && pageOf(head) == *d.page
		d.hopeless = !s.continues
		return
	}

	part, sameVersion := d.whole.PartIn(head)
	hasSeam := part.Start <= s.seam.start && s.seam.start < part.End
	isWithin := d.whole.Start <= part.Start && part.End <= d.whole.End

	// If the site has sent the whole body again while the download is still held back from the
	// client, it is better to use the new body as it is. Joining it to the old beginning would cost
	// the same, and could go wrong.
	isBetterAlone := d.held.Load() && d.isWholeBody(s)
	s.continues = sameVersion && hasSeam && isWithin && !isBetterAlone
	s.start = part.Start
	d.hopeless = d.whole.IsOutdatedBy(head)
}
