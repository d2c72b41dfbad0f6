package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
)

// episode is the evidence from one run of rejections of an exit. It shows something about the
// site's rate limit once the exit works again and a rejected URL is known to work.
type episode struct {
	exit *exit
	// sign is the kind of the first rejection whose URL is known to work.
	sign site.Sign

	// began is when the first rejected request was sent.
	began time.Time
	// last is when the last rejection arrived.
	last time.Time
	// reopened is when the exit worked again, or zero.
	reopened time.Time
	// end is the last end that the site has stated.
	end time.Time
	// waited is the statedClosure of an exit that was paused, and otherwise 0. A single server error
	// pauses no exit, so its stated end can pass merely because the crawl is slow.
	waited time.Duration

	// rejections counts the rejected client requests and control requests.
	rejections int
	// proven counts the first few rejections whose URL is known to work.
	proven int
	// marked counts the rejections in proven that have already been judged, either as chance or as
	// possible evidence of a rate limit.
	marked int
	// inARow counts the rejections since the last page that the exit has fetched between them.
	inARow int

	// urls has the refused requests.
	urls urls.Set
	// links counts the signed links whose first try was refused.
	links int
	// lacksControl says that some of the rejected requests, such as POSTs, cannot routinely be
	// repeated as control requests to test an exit.
	lacksControl bool
	// gaveUp is the kind of rejection with which one of the rejected requests was given up, or
	// zero. The request's URL was the cause if the exit works again.
	gaveUp site.Sign
	// frontPage is the kind of rejection that a control request for the front page has got, if that
	// has shown the exit to cause the rejections. Otherwise it is zero.
	frontPage site.Sign

	// accepted counts the exit's pages until it reopened.
	accepted model.PageRun
	// unserved says that the site had not served the exit before.
	unserved bool
	// together says that the circuit breaker of the exit's group was open when the exit worked again.
	together bool
	// lagging is as in gatewayapi.Limit.
	lagging bool
	// servedBefore is rates.served when the episode began.
	servedBefore int
	// rate is the learned request rate that applied when the first rejected request was sent, or 0.
	rate float64
	// used says that a rate has been learned from the episode.
	used bool
}

// add takes a rejection.
func (ep *episode) add(sign site.Sign, retryAfter time.Duration, now time.Time) {
	ep.rejections++
	ep.inARow++
	if ep.proven == 0 || sign == ep.sign {
		ep.last = now
	}

	// A page arrives later than a rejection, so its reset would seem to lie after the exit's pause, and be false.
	repeatsEnd := sign == site.UsedUpQuota && retryAfter >= model.LongEnd && ep.end.After(now)
	if retryAfter > 0 && !repeatsEnd {
		ep.end = now.Add(retryAfter)
	}
}

// addPage notes a normal response to a request that was under way when the exit was rejected.
// Rejections arrive sooner than pages, so scattered rejections look like a run until then.
func (ep *episode) addPage(sent time.Time) {
	ep.unserved = false
	if sent.After(ep.began) {
		ep.inARow = 0
	}
}

// prove notes that the URL of a rejection of that kind works.
func (ep *episode) prove(sign site.Sign) {
	if ep.proven == 0 {
		ep.sign = sign
	}
	if sign == ep.sign && ep.proven < model.FrequentAtSite {
		ep.proven++
	}
}

// isProven reports whether the exit has been rejected for a URL that works. ep can be nil.
func (ep *episode) isProven() bool { return ep != nil && ep.proven > 0 }

// showsSomething reports whether a rate may be learned from ep: its exit works again, and it has
// rejections of working URLs that have not been counted yet.
func (ep *episode) showsSomething() bool {
	return !ep.used && !ep.isExcused() && ep.proven != ep.marked && !ep.reopened.IsZero()
}

// statedClosure returns for how long the site has said that the exit is closed, given that it worked
// again at the time reopened. It is 0 if the site has stated no end, or a false one.
func (ep *episode) statedClosure(reopened time.Time) time.Duration {
	if !ep.end.After(ep.began) || ep.end.After(reopened) {
		return 0
	}
	return ep.end.Sub(ep.began)
}

// limit describes ep as a limit that the site has applied after it had accepted those pages.
func (ep *episode) limit(accepted model.PageRun) gatewayapi.Limit {
	// The exit may have been tried again long after the site had reopened.
	rejectedFor := max(ep.last.Sub(ep.began), model.ShortestPause)
	closed := min(ep.reopened.Sub(ep.began), 3*rejectedFor)

	l := gatewayapi.Limit{
		Accepted: max(accepted.Count, 1),
		Span:     gatewayapi.MillisOf(max(ep.began.Sub(cmp.Or(accepted.Since, ep.began)), 0)),
		Rejected: ep.proven,
		Rate:     ep.rate,
		Lagging:  ep.lagging,
		Pause:    gatewayapi.MillisOf(rejectedFor),
		Closed:   gatewayapi.MillisOf(max(closed, 0)),
	}
	if stated := ep.statedClosure(ep.reopened); stated > 0 {
		closed = stated
		l.Pause = gatewayapi.MillisOf(closed)
		l.Announced = true
	}
	if accepted.AfterLimit {
		l.Cycle = l.Span + gatewayapi.MillisOf(closed)
	}
	return l
}
