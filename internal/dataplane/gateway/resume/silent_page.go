package resume

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxRefetchesBeside bounds the refetches beside one response, because the page may pause by itself.
	maxRefetchesBeside = 2
	// longestPause is how long a page may stay silent once another version of it has arrived whole.
	// Only its own response can complete it, so that response gets much longer than longestSilence.
	longestPause = 30 * time.Second
)

// pageState is what the watcher of a page knows at one moment.
type pageState struct {
	usual quality.Expectation
	body  quality.Transfer
	// mayAsk says that another request may join the current response at the site.
	mayAsk bool
	// refetches counts the requests that have joined it.
	refetches int
	// changed says that another version of the page has arrived whole.
	changed bool
}

type pageAction uint8

const (
	keepWaiting pageAction = iota
	// refetchBeside fetches the page again, and leaves the silent response open.
	refetchBeside
	// cutPage ends the body with an error.
	cutPage
)

// next says what the watcher does. A page that is only slow is left alone, because a refetch
// would have to begin at its first byte.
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

// watchPage replaces a silent response only with one that has arrived whole and fits. The head of
// a page does not show its version, and the silent response may still go on.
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

// receive holds the page of s until it is whole, breaks off, falls silent or has no more room.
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
