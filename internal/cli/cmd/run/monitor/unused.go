package monitor

import (
	"context"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
)

// SilenceNotice is how long a command may run without using the gateway before the user is told.
// Most crawlers have started by then.
const SilenceNotice = 20 * time.Second

// SilenceHint is what the user is told then.
const SilenceHint = "the command has not used the gateway in 20s, so any requests have gone out directly from this host's address; " +
	"Crawlee needs a ProxyConfiguration with the URL in EGRESS_GATEWAY, aiohttp needs trust_env=True, and browsers and Java need --forward"

const (
	// paceWindow is for how long the pace of a crawler is watched, from its first request on.
	paceWindow = 15 * time.Second
	// A crawler is slow if it sends at most slowRequests in that window, one at a time. It has
	// begun some in at least steadyPolls polls, which a crawler that has merely logged in has not.
	slowRequests, steadyPolls = 25, 4
	// severalProxies is the number from which one request at a time leaves most of them idle.
	severalProxies = 4
)

// unusedProxies gives at most one hint in a run about a crawler that makes no use of its proxies.
// It judges only the beginning, because crawlers rest, and end slowly.
type unusedProxies struct {
	settled bool
	// silent is for how long the command has not used the gateway, and watched for how long it has
	// had requests.
	silent, watched time.Duration
	// requests is their count at the last poll, and activePolls counts the polls at which that has
	// grown.
	requests    int64
	activePolls int
}

func (u *unusedProxies) poll(ctx context.Context, c *counts, o *Options) {
	switch {
	case u.settled:
	case *c == counts{}:
		u.silent += pollInterval
		if u.silent >= SilenceNotice && !o.IsCaught() {
			u.settled = true
			o.Say(SilenceHint)
		}
	case c[clientevent.BeganRequest] > 0:
		u.watchPace(ctx, c[clientevent.BeganRequest], o)
	}
}

func (u *unusedProxies) watchPace(ctx context.Context, requests int64, o *Options) {
	state := o.State()
	if o.Quiet || requests > slowRequests || state.Waiting+state.Receiving > 1 {
		u.settled = true
		return
	}

	if requests > u.requests {
		u.requests = requests
		u.activePolls++
	}

	u.watched += pollInterval
	if u.watched < paceWindow {
		return
	}

	u.settled = true
	if u.activePolls < steadyPolls || o.IsPaced(ctx) {
		return
	}

	if working := o.WorkingProxies(ctx); working >= severalProxies {
		o.Say(fmt.Sprintf("the crawler has sent only %d requests in %s, one at a time, so most of the %d proxies are idle; unless that is intended, "+
			"raise its concurrency, in Scrapy with -s DOWNLOAD_DELAY=0 -s CONCURRENT_REQUESTS_PER_DOMAIN=16", requests,
			paceWindow, working))
	}
}
