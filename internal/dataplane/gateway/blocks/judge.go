package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// judge says what a client's request has to do with its rejection. It changes the phase of no exit.
type judge struct{ moment }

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
		return j.approachForTest(r, x)
	case doubts >= r.Guesses, longEnds > 0 && r.RetryAfter >= longEnd, !knownLimit && r.isDueForControl():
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
func (j judge) approachForTest(r *Rejection, x *exit) approach {
	doubts, _ := r.doubts()
	switch {
	case r.Sign.Outcome != x.streak.sign.Outcome, r.isDueForControl(), r.isSuspect() && doubts > 1:
		return ask
	case r.Sign.NamesEnd:
		return presume
	case r.isSuspect(), x.served && j.knows(meansBadURL, r.Sign):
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

// isDueForControl reports whether the URL of r should be checked because of a stated end, which pauses each exit that the request tries.
func (r *Rejection) isDueForControl() bool {
	return r.Sign.NamesEnd && (!r.isFirst() || len(r.Earlier)%4 == 3)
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
	exitWasCause := i != nil && (i.proven > 0 || i.unserved && !r.Sign.NamesEnd)
	return (r.Verdict == Presumed || r.Verdict == Guessed) && !exitWasCause
}

// isSuspect reports whether the URL of r is a likelier cause than the exit, because the request was rejected in the same way before.
func (r *Rejection) isSuspect() bool {
	return slices.ContainsFunc(r.Earlier, func(earlier *Rejection) bool { return earlier.Sign == r.Sign && (earlier.blamed || earlier.doubtful()) })
}

// blame completes the judgement of a rejection of which the exit is not the cause. Many such URLs pause their login.
func (j judge) blame(r *Rejection, found Judgement) Judgement {
	r.blamed = true
	canLimitLogin := r.Sign.Temporary || traitsOf(r.Sign).lastingAfter > 0 // no server limits a login with 500 or 502
	if r.Login != 0 && canLimitLogin && j.site.Logins.rejected(r, j.moment) {
		j.note(gatewayapi.Limits, r.Sign)
		found = Judgement{Verdict: Paused, OnLogin: true}
	}
	mayBeLimit := !j.knows(meansBadURL, r.Sign) && (r.Sign.NamesEnd || j.frequency(r.Sign) != rarely)
	if found.Verdict == Forbidden && mayBeLimit && (!found.Unproven && r.Body == 0 || r.Login != 0) {
		found.Verdict = Occasional
	}
	switch {
	case found.Verdict == Forbidden:
		j.note(gatewayapi.Forbids, r.Sign)
	case found.Verdict == Occasional && r.Sign.Outcome != site.Refused:
		j.note(gatewayapi.Errs, r.Sign)
	}
	return found
}

// withEarlierTries adds to the judgement of r what the earlier tries of the request are worth.
func (j judge) withEarlierTries(r *Rejection, found Judgement) Judgement {
	r.frequency = j.frequency(r.Sign)
	if j.site.Logins.limitedBy(r) && j.knows(meansChance, r.Sign) {
		r.frequency = max(r.frequency, sometimes)
	}
	var tries [often + 1]int
	tries[r.frequency]++
	for _, earlier := range r.Earlier {
		isStrike := earlier.doubtful() && !earlier.Sign.NamesEnd
		if isStrike {
			found.Strikes++
		}
		if isStrike || earlier.Verdict >= Forbidden {
			tries[max(earlier.frequency, r.frequency)]++
		}
	}
	most := excusedSometimes
	if r.Sign.Outcome == site.Failed { // repeating an error provokes no ban
		most *= 2
	}
	if found.Verdict == Unknown && !r.Sign.NamesEnd && j.knows(meansBadURL, r.Sign) { // further tries have not helped other URLs
		return found
	}
	found.Excused = min(tries[sometimes], most) + min(tries[often], excusedOften)
	return found
}

// frequency is how often a site rejects URLs that work. The more often, the less a few rejections prove.
type frequency uint8

const (
	rarely frequency = iota
	sometimes
	often
)

// So many tries of one request are excused at those frequencies.
const excusedSometimes, excusedOften = 3, 16

// frequency says how often the site has just rejected URLs with that sign although they work.
func (j judge) frequency(sign site.Sign) frequency {
	h, someWorked := &j.site.history, j.knows(meansChance, sign) || j.knows(meansLimit, sign)
	// A limit that has just begun shows before any rejected URL has had the time to succeed.
	urls := h.rejections.count()
	if j.knows(meansBadURL, sign) {
		urls /= 2
	}
	switch n := h.falseRejections.count(); {
	case someWorked && max(urls, n) >= frequentAtExit:
		return often
	case urls >= several, someWorked && (n >= 2 || !j.knows(meansBadURL, sign)):
		return sometimes
	}
	return rarely
}

// givenBack follows a request that has failed for good. If its URL was to blame, a limiter has counted its tries like any others.
func (j judge) givenBack(rejections []*Rejection) {
	s, last := j.site, rejections[len(rejections)-1]
	if last.Verdict < Forbidden {
		return
	}
	j.learn(meansBadURL, last.Sign)
	for _, r := range rejections {
		if x := s.exits[r.Exit.ID]; x != nil && r.Sign == last.Sign && (r.blamed || r.doubtful()) {
			s.rates.run.add(r.Sent, s.rates.activeSince)
			x.meter.run.add(r.Sent, s.rates.activeSince)
		}
	}
}
