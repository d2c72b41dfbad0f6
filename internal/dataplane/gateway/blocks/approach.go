package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// longEnd is a stated end that is worth a control request, because a single URL that always gets it would keep every exit paused.
const longEnd = 10 * time.Second

// approach is how a rejection is treated until more is known.
type approach uint8

const (
	// ask sends a control request.
	ask approach = iota
	// insist sends one even if the exit is paused already.
	insist
	// guess takes the rejection for chance, and leaves the exit in use.
	guess
	// moveOn leaves it to the request's next exit to show the cause.
	moveOn
	// presume pauses the exit without a control request. neverAsk also sends none when the rejection has become lasting.
	presume
	neverAsk
)

// approachFor chooses the cheapest approach that r allows. Control requests use up a tight limit, and many are rejected themselves.
func (j judge) approachFor(r *RejectedTry, x *exit, g *group) approach {
	t := traitsOf(r.Sign)
	saysLimit := r.Sign.Outcome == site.Limited
	knownLimit := j.knows(meansLimit, r.Sign)
	mayBeLogin := r.Login != 0 && !knownLimit
	oftenPasses := knownLimit || saysLimit || t.oftenChance
	switch {
	case r.BestEffort, r.Origin.NoControls && r.Sign.HasRetryAfter, r.Corroborated:
		// The request needs or must cause no control, but a limit still binds its exit.
		return neverAsk
	case j.mayNeverWork(r.Sign):
		// No page is known that could be the control. A pause would make each URL of a dead host use up its whole wait.
		return guess
	case r.NeedsProof && !x.episode.isProven():
		// Without a control, the request would be given back although its exit may be the cause.
		return insist
	case j.needsNoControl(r, x):
		// The exit can rest meanwhile.
		return moveOn
	case j.losesExitAtOnce(r.Sign, x), r.OldCookies:
		// No later test could correct a mistake.
		return ask
	case saysLimit && r.RetryAfter >= longEnd && j.site.history.nextEndTest.After(j.now) && !mayBeLogin:
		// A control has just confirmed such an end.
		return presume
	case x.phase == paused:
		return j.approachForTest(r, x)
	case r.hasNoGuessLeft(), !knownLimit && r.isDueForControl():
		// The URL must be judged before it pauses further exits, or is given back.
		return ask
	case x.Rotating && !x.served && r.keepsFailing():
		// A vendor has a new ID for each try, so the exits would get the blame for ever.
		return ask
	case j.retriesAreInVain(r) && r.isSuspect():
		// One control ends the tries.
		return ask
	case j.retriesAreInVain(r) && oftenPasses && x.phase == working:
		// The second try gets that control.
		return guess
	case mayBeLogin && x.served && j.frequency(r.Sign) != rarely:
		// Only a control tells the login from the exit.
		return ask
	case r.isSuspect() && !r.Sign.HasRetryAfter && x.served && oftenPasses:
		// The URL is the likelier cause, so it must not pause an exit that works.
		return guess
	case knownLimit, saysLimit && r.Login == 0, g.phase == open:
		// A control would most likely be rejected too.
		return presume
	case t.oftenChance && x.phase != suspected:
		// The next request through the exit shows as much as a control.
		return guess
	}
	return ask
}

// mayNeverWork reports whether the site has served nothing, and fails as a dead or broken host does.
func (j judge) mayNeverWork(sign site.Sign) bool {
	if j.site.history.hasServed() {
		return false
	}
	isBroken := sign.Outcome == site.Failed && !sign.HasRetryAfter
	return isBroken || sign.Outcome == site.Unreachable
}

// losesExitAtOnce reports whether x would be banned, dropped or quarantined without a pause if it is the cause of sign.
func (j judge) losesExitAtOnce(sign site.Sign, x *exit) bool {
	if sign.Final || x.role != noRole {
		return true
	}
	if j.knows(meansLimit, sign) {
		return false
	}
	knownBan := traitsOf(sign).mostlyBans && j.knows(bansByAddress, sign)
	refusedID := x.Rotating && sign.Outcome == site.Refused
	return knownBan || refusedID
}

// hasNoGuessLeft reports whether too many rejections of the request have gone without a control. One that has paused an exit for long is enough.
func (r *RejectedTry) hasNoGuessLeft() bool {
	doubts, longEnds := r.doubts()
	repeatsLongEnd := longEnds > 0 && r.RetryAfter >= longEnd
	return doubts >= r.Guesses || repeatsLongEnd
}

// approachForTest is approachFor if r has tested a paused exit. If every client holds a URL that never works, only a control can clear the exit.
func (j judge) approachForTest(r *RejectedTry, x *exit) approach {
	doubts, _ := r.doubts()
	isNewSign := r.Sign.Outcome != x.rejectionRun.sign.Outcome || r.Sign.Name != x.rejectionRun.sign.Name
	switch {
	case isNewSign, r.isDueForControl(), r.isSuspect() && doubts > 1:
		// The sign is new, or the URL keeps failing.
		return ask
	case r.Sign.HasRetryAfter:
		// The site has asked to be left alone.
		return presume
	case r.isSuspect(), x.served && j.knows(meansBadURL, r.Sign), x.served && r.keepsTesting(x):
		// A bad URL would keep the exit paused.
		return ask
	}
	return presume
}

// keepsTesting reports whether the request has tested x both before and after a long pause, as that of a session does.
func (r *RejectedTry) keepsTesting(x *exit) bool {
	return x.rejectionRun.pauses >= len(pauses) && len(r.Earlier) > 0 && r.Earlier[len(r.Earlier)-1].episode == x.episode
}

// isDueForControl reports whether the URL of r should be checked because of a stated end, which pauses each exit that the request tries.
func (r *RejectedTry) isDueForControl() bool {
	if !r.Sign.HasRetryAfter {
		return false
	}
	return !r.isFirst() || r.isFourthTry()
}

// isFourthTry picks the tries that get a control although their cause seems to be known.
func (r *RejectedTry) isFourthTry() bool { return len(r.Earlier)%4 == 3 }

// keepsFailing reports whether the URL of r is due for a control although it has met only exits that were never served.
func (r *RejectedTry) keepsFailing() bool { return !r.isFirst() || len(r.Earlier)%3 == 2 }
