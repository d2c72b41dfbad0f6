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
func (o *observation) approachFor(r *Rejection, x *exit, g *group) approach {
	t, h := traitsOf(r.Sign), &o.site.history
	limited, knownLimit := r.Sign.Outcome == site.Limited, o.knows(meansLimit, r.Sign)
	mayBeDeadHost := h.first.IsZero() && (r.Sign.Outcome == site.Unreachable || r.Sign.Outcome == site.Failed && !r.Sign.NamesEnd)
	bansAtOnce := r.Sign.Final || t.mostlyBans && !knownLimit && o.knows(addressIsKey, r.Sign)
	dropsAtOnce := x.Disposable && r.Sign.Outcome == site.Refused && !knownLimit
	mayBeLogin := r.Login != 0 && !knownLimit
	endWasTested := limited && r.RetryAfter >= longEnd && h.nextEndTest.After(o.now)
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
		return o.approachForTest(r, x, g)
	case doubts >= r.Guesses, longEnds > 0 && r.RetryAfter >= longEnd, r.Sign.NamesEnd && !knownLimit && r.isDueForControl():
		return ask
	case mayBeLogin && x.served && o.frequency(r.Sign) != rarely: // only a control tells the login from the exit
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
func (o *observation) approachForTest(r *Rejection, x *exit, g *group) approach {
	doubts, _ := r.doubts()
	noURLHasWorked := x.incident != nil && len(x.incident.proven) == 0 && !o.knows(meansLimit, r.Sign) && g.phase != open
	switch {
	case r.Sign.Outcome != x.streak.sign.Outcome, r.isDueForControl(), r.isSuspect() && doubts > 1:
		return ask
	case r.Sign.NamesEnd:
		return presume
	case r.isSuspect(), x.served && (noURLHasWorked || o.knows(meansBadURL, r.Sign)):
		return ask
	}
	return presume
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
