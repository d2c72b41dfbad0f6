package resume

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

// resume returns the segment that follows the current one, or nil. broken is as in ask.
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

// ask requests the rest of the body, and counts the request unless it gets some of that. The
// request avoids the exit of broken, which can be nil. ctx bounds only the wait for the response.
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

// send returns nil if req fails. The response does not end with ctx or with d, because it may replace d.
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

// locate finds out whether the response of s continues the body.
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

	// A whole body costs the same whether it is joined or taken as it is, and only a join can go wrong.
	isBetterAlone := d.held.Load() && d.isWholeBody(s)
	s.continues = sameVersion && hasSeam && isWithin && !isBetterAlone
	s.start = part.Start
	d.hopeless = d.whole.IsOutdatedBy(head)
}
