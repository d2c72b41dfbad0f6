package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// longEnd is a stated end that is worth a control request, because a single URL that always gets it would keep every exit paused.
const longEnd = 10 * time.Second

// approach is how a rejection is treated until more is known.
type approach uint8

const (
	// ask sends a control request.
	ask approach = iota
	// guess takes the rejection for chance, and leaves the exit in use.
	guess
	// presume pauses the exit without a control request. neverAsk also sends none when the rejection has become lasting.
	presume
	neverAsk
)

// approachFor chooses the cheapest approach that r allows. Control requests use up a tight limit, and many are rejected themselves.
func (j judge) approachFor(r *Rejection, x *exit, g *group) approach {
	t, h := traitsOf(r.Sign), &j.site.history
	limited, knownLimit := r.Sign.Outcome == site.Limited, j.knows(meansLimit, r.Sign)
	mayBeDeadHost := h.first.IsZero() && (r.Sign.Outcome == site.Unreachable || r.Sign.Outcome == site.Failed && !r.Sign.NamesEnd)
	bansAtOnce := r.Sign.Final || t.mostlyBans && !knownLimit && j.knows(addressIsKey, r.Sign)
	dropsAtOnce := x.Disposable && r.Sign.Outcome == site.Refused && !knownLimit
	mayBeLogin := r.Login != 0 && !knownLimit
	endWasTested := limited && r.RetryAfter >= longEnd && h.nextEndTest.After(j.now)
	doubts, longEnds := r.doubts()
	switch {
	case r.BestEffort, r.Origin.NoControls && r.Sign.NamesEnd:
		return neverAsk
	case mayBeDeadHost: // broad crawls are full of those
		return guess
	case bansAtOnce, dropsAtOnce, x.role != noRole:
		return ask
	case endWasTested && !mayBeLogin:
		return presume
	case x.phase == paused:
		return j.approachForTest(r, x, g)
	case doubts >= r.Guesses, longEnds > 0 && r.RetryAfter >= longEnd, r.Sign.NamesEnd && !knownLimit && r.isDueForControl():
		return ask
	case mayBeLogin && x.served && j.frequency(r.Sign) != rarely: // only a control tells the login from the exit
		return ask
	case r.isSuspect() && !r.Sign.NamesEnd && x.served && (knownLimit || limited || t.oftenChance):
		return guess
	case knownLimit, limited && r.Login == 0, g.phase == open:
		return presume
	case t.oftenChance && x.phase != suspected:
		return guess
	}
	return ask
}

// approachForTest is approachFor if r has tested a paused exit. If every client holds a URL that never works, only a control can clear the exit.
func (j judge) approachForTest(r *Rejection, x *exit, g *group) approach {
	doubts, _ := r.doubts()
	noURLHasWorked := x.incident != nil && len(x.incident.proven) == 0 && !j.knows(meansLimit, r.Sign) && g.phase != open
	switch {
	case r.Sign.Outcome != x.streak.sign.Outcome, r.isDueForControl(), r.isSuspect() && doubts > 1:
		return ask
	case r.Sign.NamesEnd:
		return presume
	case r.isSuspect(), x.served && (noURLHasWorked || j.knows(meansBadURL, r.Sign)):
		return ask
	}
	return presume
}

// controlsNeeded returns how many rejected controls show that x is the cause.
func (j judge) controlsNeeded(x *exit, q *Inquiry, c *ControlResult) int {
	sign := x.streak.sign
	knownLimit := j.knows(meansLimit, sign)
	switch {
	case x.role != noRole, x.phase != confirming, c.Sign == site.Timeout, c.Outcome == site.Limited && c.NamesEnd:
		return 1
	case (sign.Final || j.knows(addressIsKey, sign)) && x.incident.rejections-q.rejected < rejectionsToBan-1:
		return 2 // a ban follows at once, so a random 403 must not be enough
	case !knownLimit && len(q.waiting) > 0 && q.waiting[0].Login != 0 && x.served:
		return 2 // the limit may be on the login, and this control just unlucky
	}
	return 1
}

// isDueForControl reports whether the request has had so many tries that its URL should be checked. A stated end pauses each exit that the
// request tries, so that is done sooner, and always once a control has blamed the request.
func (r *Rejection) isDueForControl() bool {
	tries := len(r.Earlier) + 1
	if r.Sign.NamesEnd {
		return !r.isFirst() || tries%4 == 0
	}
	return tries%8 == 0
}

// doubts counts the earlier rejections of the request that have got no control request, and that the exit has not turned out to have
// caused. longEnds counts those among them that have paused their exit for long.
func (r *Rejection) doubts() (all, longEnds int) {
	for _, earlier := range r.Earlier {
		if earlier.doubtful() {
			all++
			if earlier.RetryAfter >= longEnd {
				longEnds++
			}
		}
	}
	return all, longEnds
}

// doubtful reports whether r has got no control request, and its URL may still be the cause.
func (r *Rejection) doubtful() bool {
	i := r.incident
	exitWasCause := i != nil && (len(i.proven) > 0 || i.unserved && !r.Sign.NamesEnd)
	return (r.Verdict == Presumed || r.Verdict == Guessed) && !exitWasCause
}

// isSuspect reports whether the URL of r is a likelier cause than the exit, because the request was rejected in the same way before.
func (r *Rejection) isSuspect() bool {
	return slices.ContainsFunc(r.Earlier, func(earlier *Rejection) bool { return earlier.Sign == r.Sign && (earlier.blamed || earlier.doubtful()) })
}
