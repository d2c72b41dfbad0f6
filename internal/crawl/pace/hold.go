package pace

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// After a costly closure, the rate is held for holdPerClosure times as long. longestHold leaves
	// five minutes of the hour of R68 for the test that ends a pause.
	holdPerClosure, longestHold = 20, 55 * time.Minute
	// A higher rate is tried only in the last attemptTime of a hold.
	attemptTime = 10 * time.Minute
	// doublingAfterBan is how long an attempt takes to double the rate at a site that bans. That
	// attempt begins at once, because the pages before a ban can show far too low a rate.
	doublingAfterBan = 40 * time.Minute
)

// cost says why a limit must not be met again soon.
type cost uint8

const (
	// cheap is for a limit that has cost only a few rejections.
	cheap cost = iota
	// longClosure is for an exit that was closed again for long, although it kept to a learned rate.
	longClosure
	// usedQuota is for a stated quota that was used up again. Each time, clients wait for the reset
	// and the site counts rejections.
	usedQuota
	// lostExit is for a limit that has led to a ban.
	lostExit
)

// costOf returns what l has cost. Only a limit that follows another at a learned rate can be
// costly, unless it has led to a ban. A first closure may be a deploy, and a first quota may be the
// rest of a period.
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

// hold keeps a rate for about as long as finding it has cost. The zero value holds nothing.
type hold struct {
	cost cost
	// length counts from the last limit.
	length time.Duration
	// rate is one that the site has accepted before a long closure.
	rate float64
	// before is the run that has ended with that closure.
	before pageRun
}

// holdAfter returns the cost of l and the length of its hold.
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

// attempt is estimate.attempt during h.
func (h hold) attempt(waited time.Duration) float64 {
	if h.cost == lostExit {
		return attemptFactor(waited, doublingAfterBan.Seconds())
	}
	return attemptFactor(waited-max(h.length-attemptTime, 0), slowestAttempt.Seconds())
}

// afterCheapLimit halves h, because the costly limit may have been a deploy. A site that bans also
// warns with cheap limits.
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

// isFixed reports whether h keeps a steady rate from creeping up.
func (h hold) isFixed() bool { return h.cost == longClosure || h.cost == usedQuota }

// beginHold follows a costly limit. It works without an earlier estimate, which may have expired
// during the closure.
func (e *estimate) beginHold(l gatewayapi.Limit, gateways int, now time.Time) {
	next := holdAfter(l)
	e.incidentEnds = now.Add(maxWindow) // the site still counts the requests that were sent too quickly

	switch next.cost {
	case lostExit:
		m := measure(l, gateways)
		e.restart(steady, min(cmp.Or(e.base, maxRate), backOffSearching*m.accepted/m.seconds))
		e.incidentEnds = now.Add(Far)
	case usedQuota:
		e.ceiling = belowRateOf(l)
		e.restart(e.rateForQuota(l))
	default:
		// A rate that was rising quickly has overshot by far, so a search begins below what the
		// site has accepted. Its first window leaves room for the requests that rush to an exit
		// when it reopens.
		e.ceiling = e.hold.ceilingAfter(l, gateways)
		next.before = runBefore(l)
		next.rate = min(e.ceiling, backOffSearching*float64(gateways)*next.before.rate())
		e.restart(searching, backOffSearching*next.rate)
	}

	e.hold = next
	e.window = maxWindow
	e.waited = 0
}

// belowRateOf returns a rate that avoids l, provided that the learned rate was rising slowly.
func belowRateOf(l gatewayapi.Limit) float64 { return backOffSearching * min(l.Rate, maxRate) }

// firstRejection returns the latest time at which the closure of l can have begun. A limit on all
// exits counts as met only at its end.
func firstRejection(l gatewayapi.Limit, now time.Time) time.Time {
	return now.Add(-max(l.Age, l.Pause).Duration())
}
