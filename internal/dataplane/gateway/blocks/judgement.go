package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// judge says what a client's request has to do with its rejection. It changes the phase of no exit.
type judge struct{ moment }

// blame completes the judgement of a rejection of which the exit is not the cause. Many such URLs pause their login.
func (j judge) blame(r *Rejection, found Judgement) Judgement {
	r.blamed = true
	canLimitLogin := r.Sign.Temporary || traitsOf(r.Sign).lastingAfter > 0 // no server limits a login with 500 or 502
	if r.Login != 0 && canLimitLogin && j.site.logins.rejected(r, j.moment) {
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
	if j.site.logins.limitedBy(r) && j.knows(meansChance, r.Sign) {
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
			s.rates.countRejected(&x.meter, r.Sent)
		}
	}
}
