package monitor

import (
	"context"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

const (
	// fewestFailures shows that a crawl without pages is not merely slow or paced. A single one may
	// be a bad link.
	fewestFailures = 3
	// longestStatedPause bounds the pause that is waited out because a site has stated its end.
	longestStatedPause = time.Hour
)

// GiveUp describes when and how a hopeless crawl is ended.
type GiveUp struct {
	// After is 0 if the crawl is never given up.
	After    time.Duration
	Progress func() losses.Progress
	// Stop ends the command.
	Stop func()
}

// hopeless decides when to give up. It counts polls, so time in which the process is suspended does
// not count.
type hopeless struct {
	// last is the progress at the previous poll, and failuresBefore counts the failures up to the
	// last page.
	last           losses.Progress
	failuresBefore int64
	// waited is for how long requests have waited or failed since the last page.
	waited time.Duration
	// extension is until when the first stated pause after the limit lasts, counted like waited. It
	// is 0 if there has been none.
	extension time.Duration
	stopped   bool
}

func (h *hopeless) poll(ctx context.Context, c *counts, o *Options) {
	if o.GiveUp.After == 0 || h.stopped {
		return
	}

	now := o.GiveUp.Progress()
	now.Failures += c.failedLogins() + c.unserved()

	// Pages may be arriving in a download or a tunnel.
	if now.Pages > h.last.Pages || now.Receiving > 0 {
		*h = hopeless{last: now, failuresBefore: now.Failures}
		return
	}

	isIdle := now.Waiting == 0 && now.Failures == h.last.Failures
	h.last = now
	if isIdle {
		return
	}

	h.waited += pollInterval
	if h.waited < h.extension+o.GiveUp.After {
		return
	}

	obstacles := o.Obstacles(ctx)
	mayWaitOut := h.extension == 0 && obstacles.StatedPause > 0 && obstacles.StatedPause <= longestStatedPause
	if mayWaitOut {
		h.extension = h.waited + obstacles.StatedPause
		o.Say(fmt.Sprintf("not giving up yet, because the site has stated that its limit ends in %s",
			obstacles.StatedPause))
		return
	}

	isOnlySlow := !obstacles.HoldsBack && now.Failures-h.failuresBefore < fewestFailures
	if isOnlySlow || ctx.Err() != nil {
		return
	}

	h.stopped = true
	line := fmt.Sprintf("giving up after %s without a page", h.waited)
	if why := o.WhyWaiting(ctx); why != "" {
		line += ": " + why
	}
	o.Say(line)
	o.GiveUp.Stop()
}
