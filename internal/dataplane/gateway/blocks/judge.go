package blocks

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// judge says what a client's request has to do with its rejection. It changes the phase of no exit.
type judge struct{ moment }

// controlsNeeded returns how many rejected controls show that x is the cause.
func (j judge) controlsNeeded(x *exit, q *Check, c *ControlResult) int {
	sign := x.rejectionRun.sign
	knownLimit := j.knows(meansLimit, sign)
	bansAtOnce := sign.Final || j.knows(bansByAddress, sign)
	switch {
	case x.role != noRole, x.phase != confirming, c.Sign == site.Timeout, c.Outcome == site.Limited && c.HasRetryAfter:
		return 1 // a second control would be slow, or unwelcome, or add nothing
	case bansAtOnce && x.episode.rejections-q.rejected < rejectionsToBan-1:
		return 2 // a ban follows at once, so a random 403 must not be enough
	case !knownLimit && len(q.waiting) > 0 && q.waiting[0].Login != 0 && x.served:
		return 2 // the limit may be on the login, and this control just unlucky
	}
	return 1
}

// areTooManyInARow reports whether so many different requests, which the site has rejected through x, show that x is the cause.
func (j judge) areTooManyInARow(requests int, x *exit, q *Check) bool {
	switch {
	case !q.lacksControl, !x.hasWorked(j.site.guardsStatic):
		return requests >= urlsWithoutControl
	case j.knows(meansBadURL, x.rejectionRun.sign) && q.Control.Source != LastChoice:
		return requests >= 2*rejectionsToBan
	}
	return requests >= rejectionsToBan
}

// doubts counts the earlier rejections of the request that have got no control request, and that the exit has not turned out to have
// caused. longEnds counts those among them that have paused their exit for long.
func (r *RejectedTry) doubts() (all, longEnds int) {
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
func (r *RejectedTry) doubtful() bool {
	if r.Verdict != PausedOnSuspicion && r.Verdict != ProbablyOccasional {
		return false
	}
	if r.episode == nil {
		return true
	}
	exitNeverWorked := r.episode.unserved && !r.Sign.HasRetryAfter
	return r.episode.proven == 0 && !exitNeverWorked
}

// mayBeURL reports whether the exit has been cleared of r, or has not been shown to be its cause.
func (r *RejectedTry) mayBeURL() bool { return r.blamed || r.doubtful() }

// isSuspect reports whether the URL of r is a likelier cause than the exit, because the request was rejected in the same way before.
func (r *RejectedTry) isSuspect() bool {
	return slices.ContainsFunc(r.Earlier, func(earlier *RejectedTry) bool { return earlier.Sign == r.Sign && earlier.mayBeURL() })
}

// blame completes the judgement of a rejection of which the exit is not the cause. Many such URLs pause their login.
func (j judge) blame(r *RejectedTry, found Diagnosis) Diagnosis {
	r.blamed = true
	if r.OldCookies {
		return found
	}
	if r.Login != 0 && canBeLimit(r.Sign) && j.site.Logins.rejected(r, j.moment) {
		j.doubtRefusals(r, gatewayapi.Limits)
		found = Diagnosis{Verdict: Paused, OnLogin: true}
	}
	if found.Verdict == Forbidden && j.mayHaveMetLimit(r, found) {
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

// canBeLimit is false for signs such as 500 and 502, with which no server limits a client.
func canBeLimit(sign site.Sign) bool { return sign.Temporary || traitsOf(sign).lastingAfter > 0 }

// mayHaveMetLimit reports whether a URL that seems forbidden may only have met a limit, which its control has just got past.
func (j judge) mayHaveMetLimit(r *RejectedTry, found Diagnosis) bool {
	looksLikeLimit := r.Sign.HasRetryAfter || j.frequency(r.Sign) != rarely
	if !looksLikeLimit || j.knows(meansBadURL, r.Sign) {
		return false
	}
	hadTrueControl := !found.ExitNotCleared && !r.LacksControl()
	saysLimit := r.Sign.HasRetryAfter || j.knows(meansLimit, r.Sign)
	return hadTrueControl || saysLimit || r.Login != 0
}

// withEarlierTries adds to the judgement of r what the earlier tries of the request are worth.
func (j judge) withEarlierTries(r *RejectedTry, found Diagnosis) Diagnosis {
	r.frequency = j.frequency(r.Sign)
	if j.site.Logins.limitedBy(r) && j.knows(meansChance, r.Sign) {
		r.frequency = max(r.frequency, sometimes)
	}
	var tries [often + 1]int
	tries[r.frequency]++
	for _, earlier := range r.Earlier {
		isStrike := earlier.doubtful() && !earlier.Sign.HasRetryAfter
		if isStrike {
			found.Strikes++
		}
		if isStrike || earlier.Verdict >= Forbidden {
			tries[max(earlier.frequency, r.frequency)]++
		}
	}
	if found.Verdict == Occasional && r.blamed && r.isSuspect() && j.retriesAreInVain(r) {
		found.Final = true
	}
	if r.OldCookies && found.Verdict >= Forbidden {
		found.Final = true
		found.BlamesCookies = r.blamed
	}
	most := excusedSometimes
	if r.Sign.Outcome == site.Failed { // repeating an error provokes no ban
		most *= 2
	}
	if found.Verdict == Unknown && !r.Sign.HasRetryAfter && j.knows(meansBadURL, r.Sign) { // further tries have not helped other URLs
		return found
	}
	if j.site.heads.areDoubtful(r) {
		found.NoSearch = true
		return found
	}
	if r.Origin.NoLearning && j.isProbablyMissing(r) {
		return found
	}
	found.ExtraTries = min(tries[sometimes], most) + min(tries[often], excusedOften)
	if canBeLimit(r.Sign) && !j.knows(meansBadURL, r.Sign) {
		found.ExtraTries = max(found.ExtraTries, min(r.repeatedDoubts(), excusedSometimes))
	}
	return found
}

// repeatedDoubts counts the doubtful tries that were repeated through the same working exit, with no page in between. They add no evidence
// against the URL: a limit may have rejected them all, and have let the control after them pass.
func (r *RejectedTry) repeatedDoubts() (n int) {
	next := r
	for _, earlier := range slices.Backward(r.Earlier) {
		if i := earlier.episode; i != nil && i == next.episode && !i.unserved && earlier.doubtful() {
			n++
		}
		next = earlier
	}
	return n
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
	h := &j.site.history
	someWorked := j.knows(meansChance, sign) || j.knows(meansLimit, sign)
	// A limit that has just begun shows before any rejected URL has had the time to succeed.
	urls := h.rejections.count()
	if j.knows(meansBadURL, sign) {
		urls /= 2
	}
	switch n := h.falseRejections.count(); {
	case someWorked && max(urls, n) >= frequentAtExit:
		return often
	case urls >= several, someWorked && n >= 2, someWorked && !j.knows(meansBadURL, sign):
		return sometimes
	}
	return rarely
}

// gaveUp follows a request that has failed for good. If its URL was to blame, a limiter has counted its tries like any others.
func (j judge) gaveUp(rejections []*RejectedTry) {
	s, last := j.site, rejections[len(rejections)-1]
	if last.Verdict < Forbidden || last.OldCookies || s.heads.explain(last) {
		return
	}
	s.heads.add(last)
	if i := last.episode; last.LacksControl() && !last.blamed && i != nil && i.reopened.IsZero() {
		i.gaveUp = last.Sign // the exit may still turn out to be the cause
	} else {
		j.learn(meansBadURL, last.Sign)
	}
	if last.blamed && len(rejections) > 1 {
		s.badURLs.add(last)
	}
	if last.blamed && !last.ExitNotCleared {
		j.counters(last.Sign).gaveUp++
	}
	for _, r := range rejections {
		if x := s.exits[r.Exit.ID]; x != nil && r.Sign == last.Sign && r.mayBeURL() {
			s.rates.run.add(r.Sent, s.rates.activeSince)
			x.meter.run.add(r.Sent, s.rates.activeSince)
		}
	}
}
