package resume

import (
	"context"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// hold reads d, the body of resp, into memory for as long as its client can wait. It reports
// whether d was given up meanwhile, in which case it has closed d.
func (s *Stage) hold(ctx context.Context, d *download, resp *message.Response) (givenUp bool) {
	req, now := d.req, s.clock.Now()
	deadline := now.Add(s.bodies.Timeouts.HoldLeft(req.From.Principal, now.Sub(req.Record.Arrived)))
	d.held.Store(true)
	held := s.bodies.Hold(responsebody.Source{
		Response:  resp,
		Began:     now,
		Principal: req.From.Principal,
		Client:    req.Client,
		Interrupt: d.interrupt,
	})

	for timing.Wait(ctx, s.clock, held.Over(), deadline) {
		if isOver(held) || req.Client.Left() {
			break
		}
	}

	held.Release()
	// A client that leaves sooner than quality.LeastSilence has probably not timed out. It may be a
	// browser, which cancels many requests.
	mayHaveTimedOut := s.clock.Since(now) >= quality.LeastSilence
	if mayHaveTimedOut && req.Client.Left() {
		s.bodies.Timeouts.ClientLeft(req.From.Principal, s.clock.Since(req.Record.Arrived))
	}
	if d.held.CompareAndSwap(true, false) {
		return false
	}
	held.Close()
	return true
}

func isOver(held *responsebody.Held) bool {
	select {
	case <-held.Over():
		return true
	default:
		return false
	}
}

// isWholeBody reports whether the segment s has the whole body, as a repetition of the client's
// request would get it.
func (d *download) isWholeBody(s *segment) bool {
	return s.isAnswered() && s.response.Status == http.StatusOK && d.status == http.StatusOK
}

// replaceWith ends the download so that the client gets the response of the segment s instead. It
// does so only if s has the whole body and the client has got nothing yet.
func (d *download) replaceWith(s *segment) (replaced bool) {
	if !d.isWholeBody(s) || !d.held.CompareAndSwap(true, false) {
		return false
	}
	d.hopeless = true
	d.replacement = s
	return true
}

// giveUp ends the download so that the client's request is repeated instead. It does so only if
// another request may be sent and the client has got nothing yet.
func (d *download) giveUp() (givenUp bool) {
	if !d.maySend() || !d.held.CompareAndSwap(true, false) {
		return false
	}
	d.hopeless = true
	return true
}
