package resume

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxRefetchesBeside bounds how often a page is fetched again while one silent response for it
	// is still open, because the page may pause by itself.
	maxRefetchesBeside = 2
	// longestPause is how long a page may stay silent once a different version of it has arrived
	// complete. Only the original response can then complete the page, so that response is given
	// much longer than longestSilence.
	longestPause = 30 * time.Second
)

// pageState is what the watcher of a page knows at one moment.
type pageState struct {
	usual quality.Expectation
	body  quality.Transfer
	// mayAsk says that another request may be sent while the current response is still open.
	mayAsk bool
	// refetches counts the requests that have been sent while the current response was open.
	refetches int
	// changed says that another version of the page has arrived whole.
	changed bool
}

type pageAction uint8

const (
	keepWaiting pageAction = iota
	// refetchBeside fetches the page again, and leaves the silent response open.
	refetchBeside
	// cutPage gives up on the silent page, and ends the client's body with an error.
	cutPage
)

// next returns what the watcher of the page should do now. A page that is only slow is left alone,
// because fetching it again would have to begin at its first byte.
func (s pageState) next() pageAction {
	switch {
	case !isSilent(s.usual, s.body):
		return keepWaiting
	case s.changed && s.body.Quiet >= longestPause:
		return cutPage
	case s.mayAsk && s.refetches < maxRefetchesBeside:
		return refetchBeside
	}
	return keepWaiting
}

func isSilent(usual quality.Expectation, body quality.Transfer) bool {
	return body.Quiet >= longestSilence && usual.IsStalled(body)
}

// watchPage fetches a page again if its response falls silent. It replaces the silent response only
// with a response that has arrived complete and begins with the bytes that the client has. It is
// that strict because the head of a page does not show its version, and the silent response may
// still continue.
func (w *watcher) watchPage(ctx context.Context) {
	d, c := w.d, w.d.stage.clock
	try := d.current.try
	var s pageState
	for ; ctx.Err() == nil; timing.Wait(ctx, c, nil, c.Now().Add(timing.Recheck)) {
		s.usual = try.SecondTries().Expectation()
		s.body = d.joiner.transfer()
		s.mayAsk = d.mayAsk() && d.req.Overlap().AllowedAfter(c.Since(d.req.Record.Arrived))
		action := s.next()
		if action == cutPage {
			try.Cut()
			return
		}
		if action == keepWaiting || !try.SecondTries().Allow(c.Now().Add(-s.body.Elapsed)) {
			continue
		}

		s.refetches++
		next := d.ask(ctx, try)
		content, isWhole := d.receive(ctx, next)
		if isWhole && next.continues && d.joiner.sent().begins(content) {
			w.offer(next)
			return
		}

		s.changed = isWhole
		d.hopeless = d.hopeless || s.changed
		if next.continues {
			d.budget.waste(1)
		}
		d.end(next, gatewayapi.CodeIncomplete)
	}
}

// receive reads the page of the segment s into memory until it is complete, breaks off, falls
// silent or has no more room. It returns the content only if the page is complete.
func (d *download) receive(ctx context.Context, s *segment) (content []byte, isWhole bool) {
	if !s.isAnswered() || s.response.Status != http.StatusOK {
		return nil, false
	}

	c, usual := d.stage.clock, s.try.SecondTries().Expectation()
	held := d.stage.bodies.Hold(responsebody.Source{
		Response: s.response, Began: c.Now(), Principal: d.req.From.Principal,
		Client: d.req.Client, Interrupt: s.try.Cut,
	})
	for ctx.Err() == nil && !isOver(held) && !isSilent(usual, held.Transfer()) {
		timing.Wait(ctx, c, held.Over(), c.Now().Add(timing.Recheck))
	}

	if !held.IsComplete() {
		return nil, false
	}
	return held.Peek(responsebody.MaxSize, 0).Content, true
}
