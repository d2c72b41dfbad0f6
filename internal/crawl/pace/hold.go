package pace

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// holdPerClosure is how long a rate is held after a costly closure, as a multiple of the time
	// for which the site rejected requests.
	holdPerClosure = 20
	// longestHold is the longest time for which a rate is held. Guarantee R68 allows an hour, which
	// leaves five minutes for the test request that ends a pause.
	longestHold = 55 * time.Minute
	// attemptTime is the time at the end of a hold during which a higher rate is tried. Before
	// that, the held rate is not probed.
	attemptTime = 10 * time.Minute
	// doublingAfterBan is how long an attempt to raise the rate takes to double it at a site that
	// bans exits. That attempt begins at once, because the pages before a ban can suggest far too
	// low a rate.
	doublingAfterBan = 40 * time.Minute
)

// cost classifies the damage of meeting a site's rate limit. A costly limit must not be met again
// soon.
type cost uint8

const (
	// cheap is for a limit that has cost only a few rejections.
	cheap cost = iota
	// longClosure is for a limit at which the site again rejected an exit for a long time, although
	// the exit kept to a learned rate.
	longClosure
	// usedQuota is for a stated quota that was used up again. Each time, clients wait for the reset
	// and the site counts rejections.
	usedQuota
	// lostExit is for a limit that has led to a ban.
	lostExit
)

// costOf classifies the damage of the limit l. Unless it has led to a ban, a limit is costly only
// if it follows another limit and was met at a learned rate. A first closure may be just a
// deployment of the site, and a first used-up quota may have covered only the rest of a period.
func costOf(l gatewayapi.Limit) cost {
	pages := runBefore(l).pages
	switch {
	case l.Isolated:
		return cheap
	case l.Punished:
		return lostExit
	case l.Cycle <= 0, l.Rate == 0:
		return cheap
	case l.Quota && l.Cycle.Duration() >= shortestQuota && pages >= smallestQuota:
		return usedQuota
	case l.Pause.Duration() >= LongClosure && pages >= pagesBeforeClosure:
		return longClosure
	}
	return cheap
}

// hold keeps a learned rate from being probed or forgotten, for a time that grows with the cost of
// finding that rate. The zero value holds nothing.
type hold struct {
	cost cost
	// length is how long the hold lasts, counted from the last limit.
	length time.Duration
	// rate is a rate that the site accepted before the long closure that started the hold.
	rate float64
	// before is the run of pages that ended with the long closure that started the hold.
	before pageRun
}

// holdAfter returns a hold with the cost of the limit l and the length that this cost calls for.
func holdAfter(l gatewayapi.Limit) hold {
	switch cost := costOf(l); cost {
	case cheap:
		return hold{}
	case longClosure:
		return hold{cost: cost, length: holdPerClosure * min(l.Pause.Duration(), longestHold/holdPerClosure)}
	default:
		return hold{cost: cost, length: longestHold}
	}
}

func (h hold) applies() bool { return h.cost != cheap }

// attempt returns the factor by which a held rate is raised once requests have been queued for the
// time waited. It replaces estimate.attempt during the hold.
func (h hold) attempt(waited time.Duration) float64 {
	if h.cost == lostExit {
		return attemptFactor(waited, doublingAfterBan.Seconds())
	}
	return attemptFactor(waited-max(h.length-attemptTime, 0), slowestAttempt.Seconds())
}

// afterCheapLimit returns the hold that remains after a cheap limit. It halves the hold, because
// the costly limit may have been just a deployment of the site. A hold after a ban is kept whole,
// because a site that bans also warns with cheap limits.
func (h hold) afterCheapLimit() hold {
	switch {
	case h.cost == lostExit:
	case h.length/2 > quietTime:
		h.length /= 2
	default:
		return hold{}
	}
	return h
}

// isFixed reports whether the hold stops the slow increase of a steady rate.
func (h hold) isFixed() bool { return h.cost == longClosure || h.cost == usedQuota }

// beginHold lowers the rate after a costly limit, and starts to hold it. It needs no earlier
// estimate, because that may have expired while the site was rejecting requests.
func (e *estimate) beginHold(l gatewayapi.Limit, gateways int, now time.Time) {
	next := holdAfter(l)
	// The incident lasts for another window, in which the site still counts the requests that were
	// sent too quickly.
	e.incidentEnds = now.Add(maxWindow)

	switch next.cost {
	case lostExit:
		m := measure(l, gateways)
		e.restart(steady, min(cmp.Or(e.base, maxRate), backOffSearching*m.accepted/m.seconds))
		e.incidentEnds = now.Add(Far)
	case usedQuota:
		e.ceiling = belowRateOf(l)
		e.restart(e.rateForQuota(l))
	default:
		// A rate that was rising quickly has overshot by far, so the search for a new rate begins
		// below what the site has accepted. The search's first window leaves room for the requests
		// that rush to an exit when the site accepts it again.
		e.ceiling = e.hold.ceilingAfter(l, gateways)
		next.before = runBefore(l)
		next.rate = min(e.ceiling, backOffSearching*float64(gateways)*next.before.rate())
		e.restart(searching, backOffSearching*next.rate)
	}

	e.hold = next
	e.window = maxWindow
	e.waited = 0
}

// belowRateOf returns a rate that is low enough to avoid the limit l, provided that the learned
// rate was rising slowly when it met l.
func belowRateOf(l gatewayapi.Limit) float64 { return backOffSearching * min(l.Rate, maxRate) }

// firstRejection returns the latest time at which the site can have begun the rejections of the
// limit l. It also considers the pause, because a limit on all exits counts as met only when its
// closure ends.
func firstRejection(l gatewayapi.Limit, now time.Time) time.Time {
	return now.Add(-max(l.Age, l.Pause).Duration())
}
