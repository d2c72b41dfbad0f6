package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// blame decides about a rejection of which the exit is not the cause. If many URLs with the same credentials get one, their login is paused.
func (o *observation) blame(r *Rejection, j Judgement) {
	s := o.site
	r.blamed = true
	canLimitLogin := r.Sign.Temporary || traitsOf(r.Sign).lastingAfter > 0 // no server limits a login with 500 or 502
	if r.Login != 0 && canLimitLogin && s.logins.rejected(r, o.loginFacts(r.Sign), o.now) {
		o.note(gatewayapi.Limits, r.Sign)
		j = Judgement{Verdict: Paused, OnLogin: true}
	}
	mayBeLimit := !o.knows(meansBadURL, r.Sign) && (r.Sign.NamesEnd || o.frequency(r.Sign) != rarely)
	if j.Verdict == Forbidden && mayBeLimit && (!j.Unproven && r.Body == 0 || r.Login != 0) {
		j.Verdict = Occasional
	}
	switch {
	case j.Verdict == Forbidden:
		o.note(gatewayapi.Forbids, r.Sign)
	case j.Verdict == Occasional && r.Sign.Outcome != site.Refused:
		o.note(gatewayapi.Errs, r.Sign)
	}
	o.decide(r, j)
}

// decide gives r its judgement, and adds what the earlier tries of the request are worth.
func (o *observation) decide(r *Rejection, j Judgement) {
	r.frequency = o.frequency(r.Sign)
	if o.site.logins.limitedBy(r) && o.knows(meansChance, r.Sign) {
		r.frequency = max(r.frequency, sometimes)
	}
	var tries [often + 1]int
	tries[r.frequency]++
	for _, earlier := range r.Earlier {
		isStrike := earlier.doubtful() && !earlier.Sign.NamesEnd
		if isStrike {
			j.Strikes++
		}
		if isStrike || earlier.Verdict >= Forbidden {
			tries[max(earlier.frequency, r.frequency)]++
		}
	}
	j.Excused = min(tries[sometimes], excusedSometimes) + min(tries[often], excusedOften)
	r.Judgement = j
	o.emit(Wake{})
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
func (o *observation) frequency(sign site.Sign) frequency {
	h, someWorked := &o.site.history, o.knows(meansChance, sign) || o.knows(meansLimit, sign)
	// A limit that has just begun shows before any rejected URL has had the time to succeed.
	urls := h.rejections.count()
	if o.knows(meansBadURL, sign) {
		urls /= 2
	}
	switch n := h.falseRejections.count(); {
	case someWorked && max(urls, n) >= frequentAtExit:
		return often
	case urls >= several, someWorked && (n >= 2 || !o.knows(meansBadURL, sign)):
		return sometimes
	}
	return rarely
}

func (o *observation) loginFacts(sign site.Sign) loginFacts {
	return loginFacts{meansBadURL: o.knows(meansBadURL, sign), slowest: o.site.history.slowest}
}

// givenBack follows a request that has failed for good. If its URL was to blame, a limiter has counted its tries like any others.
func (o *observation) givenBack(rejections []*Rejection) {
	s, last := o.site, rejections[len(rejections)-1]
	if last.Verdict < Forbidden {
		return
	}
	o.learn(meansBadURL, last.Sign)
	for _, r := range rejections {
		if x := s.exits[r.Exit.ID]; x != nil && r.Sign == last.Sign && (r.blamed || r.doubtful()) {
			s.rates.countRejected(&x.meter, r.Sent)
		}
	}
}
