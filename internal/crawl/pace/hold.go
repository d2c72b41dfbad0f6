package pace

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// holdPerClosure is how long a learned rate is kept in place after a long period of rejections,
	// as a multiple of the length of that period.
	holdPerClosure = 20
	// longestHold is the longest time for which a learned rate is kept in place after a costly
	// rate-limit hit. Guarantee R68 allows an hour, which leaves five minutes for the test request
	// that ends an exit's pause.
	longestHold = 55 * time.Minute
	// attemptTime is the last part of a hold, during which a higher rate is probed for. Before
	// that, the hold keeps the learned rate in place. A hold after a ban is the exception (see
	// doublingAfterBan).
	attemptTime = 10 * time.Minute
	// doublingAfterBan is how long probing for a higher rate takes to double the learned rate at a
	// site that bans exits. Probing begins at once there, because the pages before a ban can
	// suggest far too low a rate.
	doublingAfterBan = 40 * time.Minute
)

// cost classifies the damage of meeting a site's rate limit. A costly limit must not be met again
// soon.
type cost uint8

const (
	// cheap means that hitting the site's rate limit has cost only a few rejected requests.
	cheap cost = iota
	// longClosure means that the site has again rejected an exit for a long time, although the exit
	// kept to a learned rate.
	longClosure
	// usedQuota means that a quota which the site has stated was used up again. Each time that
	// happens, clients wait for the reset and the site counts rejections.
	usedQuota
	// lostExit means that the site has banned an exit for hitting its rate limit.
	lostExit
)

// costOf classifies the damage of the rate-limit hit l. Unless it has led to a ban, a hit is costly only
// if it follows an earlier hit and occurred at a learned rate. A first period of rejections may be just
// a deployment of the site, and a first used-up quota may have covered only the rest of a period.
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

// hold keeps a learned rate from being forgotten, and delays or slows the probing for a higher rate. It
// lasts longer the more damage was done by hitting the site's rate limit. The zero value holds nothing.
type hold struct {
	cost cost
	// length is how long the hold lasts, counted from the last hit of the site's rate limit.
	length time.Duration
	// rate is a request rate that the site accepted before it began the long period of rejections
	// that started this hold.
	rate float64
	// before holds the pages that an exit had fetched, and the time that they took, before the long
	// period of rejections that started this hold.
	before pageRun
}

// holdAfter returns the hold that keeps the learned rate in place after the rate-limit hit l. Its
// length depends on how much damage l has done.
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

// attempt returns the factor by which probing raises the learned rate during the hold h, once
// requests have been queued for the time waited. It replaces estimate.attempt during the hold.
func (h hold) attempt(waited time.Duration) float64 {
	if h.cost == lostExit {
		return attemptFactor(waited, doublingAfterBan.Seconds())
	}
	return attemptFactor(waited-max(h.length-attemptTime, 0), slowestAttempt.Seconds())
}

// afterCheapLimit returns what remains of the hold h after a rate-limit hit that has cost only a
// few rejections. It halves the hold, because the costly rejections that started it may have been
// just a deployment of the site. A hold after a ban is kept whole, because a site that bans also
// warns with a few rejections.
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

// isFixed reports whether the hold also stops the slow, linear increase that a learned rate has in
// the steady phase.
func (h hold) isFixed() bool { return h.cost == longClosure || h.cost == usedQuota }

// beginHold lowers the learned rate after a costly rate-limit hit, such as one that has led to a
// ban, and starts a hold that keeps it low. It needs no earlier estimate, because that may have
// expired while the site was rejecting requests.
func (e *estimate) beginHold(l gatewayapi.Limit, gateways int, now time.Time) {
	next := holdAfter(l)
	// Treat the rejections of the next rate-limit window as part of the same incident, because the
	// site still counts the requests that were sent too quickly.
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
		// A learned rate that was rising quickly has overshot by far, so the search for a new rate
		// begins below what the site has accepted. The search's first rate-limit window leaves room
		// for the requests that rush to an exit when the site accepts it again.
		e.ceiling = e.hold.ceilingAfter(l, gateways)
		next.before = runBefore(l)
		next.rate = min(e.ceiling, backOffSearching*float64(gateways)*next.before.rate())
		e.restart(searching, backOffSearching*next.rate)
	}

	e.hold = next
	e.window = maxWindow
	e.waited = 0
}

// belowRateOf returns a rate that is low enough to avoid the rate limit that l reports, provided
// that the learned rate was rising slowly when it hit that limit.
func belowRateOf(l gatewayapi.Limit) float64 { return backOffSearching * min(l.Rate, maxRate) }

// firstRejection returns the latest time at which the site can have begun the rejections that l
// reports. It also considers l.Pause, because for a limit on all exits, l.Age counts only from the
// end of the rejections.
func firstRejection(l gatewayapi.Limit, now time.Time) time.Time {
	return now.Add(-max(l.Age, l.Pause).Duration())
}
