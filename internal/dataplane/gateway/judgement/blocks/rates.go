package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

const (
	// idleGap is a time without requests that says nothing about the site's limit, so the counts of
	// pages start again after it.
	idleGap = 10 * time.Second
	// rejectionsToLimit is how many rejections of one exit in a row show a limit by themselves.
	rejectionsToLimit = 3
	// idsToLimitVendor is how many IDs of a vendor must meet a limit for it to apply to all its IDs.
	idsToLimitVendor = 3
)

// limitFinder measures what a site has accepted before an episode, through one exit or through all.
// Package pace learns the rate from that.
type limitFinder struct{ moment }

// isEvidence reports whether a limit can be the cause of ep.
func (r limitFinder) isEvidence(ep *episode) bool {
	h := &r.site.history
	inOutage := h.inOutage(ep.began)
	switch {
	case h.first.IsZero(), ep.began.Before(h.first):
		// The site had accepted nothing that could have exceeded a limit.
	case inOutage && h.outages == 1 && !isAimedAtClient(ep.sign):
		// The site may have restarted once.
	case h.maintenance.overlaps(ep):
		// The site was down, and a hold would slow the crawl for up to an hour afterwards.
	case inOutage && r.knows(meansOutage, ep.sign):
		// Such outages come at any rate.
	case inOutage && ep.reopened.Before(h.outage.ended):
		// An exit that worked again early was not stopped together with the others.
	case ep.reopened.Sub(policy.Later(ep.last, ep.end)) > max(3*idleGap, ep.last.Sub(ep.began)):
		// No request has tested the exit soon enough to show when the site reopened.
	case model.CannotConnect(ep.sign) && ep.accepted.Count <= 2*rejectionsToLimit:
		// No firewall is that strict, so the site itself keeps going down.
	default:
		return true
	}
	return false
}

// limitIn returns the limit that ep shows, if any.
func (r limitFinder) limitIn(ep *episode) (_ Limit, found bool) {
	s, x, sign := r.site, ep.exit, ep.sign
	isNew, marks := ep.marked == 0, min(ep.proven, 2)-min(ep.marked, 2)
	ep.marked = ep.proven
	if !r.isEvidence(ep) {
		return Limit{}, false
	}

	s.rates.skipClosureBefore(ep.began)
	x.meter.recent.AddRejections(marks)
	inOutageOfAll := s.history.inOutage(ep.began) && len(s.exits) > 1
	// If the other exits have gone on meanwhile, the episode says nothing about them.
	othersWentOn := !inOutageOfAll && s.rates.served-ep.servedBefore >= model.RecentTries+2*len(s.exits)
	current := !ep.began.Before(s.rates.run.Since) && !othersWentOn
	repeated := s.rates.sign == sign
	if current {
		s.rates.recent.AddRejections(marks)
		s.rates.sign = sign
	}

	allToldToWait := ep.together && sign.Outcome == site.Limited
	frequent := repeated && s.rates.recent.Rejections() >= model.FrequentAtSite
	limitsSite := inOutageOfAll || allToldToWait || frequent
	l := Limit{At: ep.began, Began: ep.began}
	switch {
	case current && limitsSite && !ep.lagging:
		if s.rates.run.AfterLimit {
			l.At = r.now
		}
		l.Limit = r.limitOfSite(ep)
	case r.limitsExit(ep) && !ep.unserved:
		l.Limit = r.limitOfExit(ep)
		if inOutageOfAll {
			// That outage has been measured for all exits. One exit's share says little, because the
			// first exit to reopen gets most requests.
			ep.used = true
			return Limit{}, false
		}
		if l.Exit == "" && l.Pause.Duration() >= pace.LongClosure {
			s.rates.afterClosure = model.PageRun{Since: ep.reopened, AfterLimit: true}
		}
	case isNew && r.knows(meansLimit, sign): // One rejection can lower a rate that is already known.
		l.Limit = ep.limit(ep.accepted)
		exitIsUnpaced := !x.meter.limited() && !r.knows(limitsMostExits, sign)
		l.Isolated = s.rates.recent.Rejections() < model.Several || exitIsUnpaced
		l.Cycle = 0
		l.Exit = r.reachOf(ep)
	default:
		return Limit{}, false
	}

	r.noteLimit(ep, l.Isolated)
	return l, true
}

// noteLimit records that the rejections in ep have shown a rate limit. isolated is the value of
// gatewayapi.Limit.Isolated for that limit.
func (r limitFinder) noteLimit(ep *episode, isolated bool) {
	ep.used = !isolated
	r.learn(meansLimit, ep.sign)
	r.note(gatewayapi.Limits, ep.sign)
	if !isolated {
		r.site.history.maintenance.addLimit(ep)
	}

	// A request through a slow proxy can have been sent well before the outage that it has met.
	mayBeOutage := r.site.history.outages == 1 && ep.began.Before(r.site.history.outage.ended)
	// A single proxy may rotate, and a ban then seems to end with its next address.
	mayBeNewAddress := model.TraitsOf(ep.sign).MostlyBans && ep.exit.GroupSize <= 1
	if !isolated && !mayBeOutage && !mayBeNewAddress {
		r.counters(ep.sign).Limits++
	}
}

// limitsExit reports whether the exit of ep has been rejected more than chance explains, was told
// that it has met a limit, or has had to wait for minutes.
func (r limitFinder) limitsExit(ep *episode) bool {
	inARow, frequent := rejectionsToLimit, model.FrequentAtExit
	if t := model.TraitsOf(ep.sign); t.OftenChance && t.LastingAfter == 0 { // Errors such as 502 come in clusters.
		inARow, frequent = rejectionsToLimit+2, model.FrequentAtSite
	}
	if r.knows(meansLimit, ep.sign) {
		frequent = model.Several
	}

	exceedsChance := min(ep.proven, ep.inARow) >= inARow || ep.exit.meter.recent.Rejections() >= frequent
	return exceedsChance || model.AnnouncesLimit(ep.sign) || ep.waited >= pace.LongClosure
}

// limitOfExit measures how many pages the site served to the exit before the rejections in ep, and
// restarts the exit's count of pages.
func (r limitFinder) limitOfExit(ep *episode) gatewayapi.Limit {
	s, x := r.site, ep.exit
	l := ep.limit(ep.accepted)

	laterPages := max(x.meter.run.Count-ep.accepted.Count, 0)
	x.meter.run = model.PageRun{Count: laterPages, Since: ep.reopened, AfterLimit: true}
	x.meter.recent = 0
	isNew := r.now.Sub(x.meter.limitedAt) > meansLimit.lifetime()
	x.meter.limitedAt = r.now

	if g := s.groups[x.Group]; isNew && x.Rotating && g != nil {
		g.limitedIDs++
	} else if isNew && !r.knows(limitsMostExits, ep.sign) {
		if mostAreLimited(s.exitsSince(r.now.Add(-time.Minute)), ep.sign) {
			r.learn(limitsMostExits, ep.sign)
		}
	}

	l.Exit = r.reachOf(ep)
	return l
}

// limitOfSite measures how many pages the site served to all exits together before the rejections
// in ep, and restarts that count.
func (r limitFinder) limitOfSite(ep *episode) gatewayapi.Limit {
	s := r.site
	ended, next := s.rates.run, model.PageRun{Since: s.history.last, AfterLimit: true}
	if s.history.inOutage(ep.began) { // The pages since the outage count towards the next limit.
		next.Count = min(s.history.uptime.served, ended.Count)
		next.Since = s.history.outage.ended
		ended.Count -= next.Count
	}

	l := ep.limit(ended)
	if ended.AfterLimit {
		l.Cycle = gatewayapi.MillisOf(next.Since.Sub(ended.Since))
	}
	closed := model.ShortestPause
	l.Span = gatewayapi.MillisOf(s.history.last.Sub(s.rates.run.Since))
	if outage := s.history.outage; s.history.inOutage(ep.began) {
		closed = outage.ended.Sub(outage.began)
		l.Span = gatewayapi.MillisOf(max(outage.began.Sub(s.rates.run.Since), 0))
	}
	if l.Announced = l.Announced && closed >= model.OutageTime; !l.Announced {
		// The site may have reopened earlier, because each request that tests an exit waits for up
		// to half of the time so far.
		l.Pause = gatewayapi.MillisOf(closed * 2 / 3)
		l.Closed = gatewayapi.MillisOf(closed)
	}
	for _, x := range s.exitsSince(s.rates.run.Since) {
		if !x.meter.share.lags(r.now) {
			l.Exits++
		}
	}

	s.rates = rates{run: next, served: s.rates.served, activeSince: s.rates.activeSince, sustained: s.rates.sustained}
	r.learn(limitsMostExits, ep.sign)
	return l
}

// reachOf returns which exits a rate limit that ep shows applies to, as in gatewayapi.Limit.Exit:
// the ID of its exit, the ID of that exit's vendor, or "" for all exits.
func (r limitFinder) reachOf(ep *episode) string {
	x := ep.exit
	switch _, g := r.site.records(x.Exit); {
	case r.knows(limitsMostExits, ep.sign) && !ep.lagging:
		return ""
	case x.Rotating && g.limitedIDs >= idsToLimitVendor:
		return x.Vendor
	}
	return x.ID
}

// exitsSince returns the exits that have worked and were in use since then.
func (s *Site) exitsSince(then time.Time) (inUse []*exit) {
	for _, x := range s.exits {
		if x.served && !x.seen.Before(then) {
			inUse = append(inUse, x)
		}
	}
	return inUse
}

// mostAreLimited reports whether more than half of the exits have met a limit. It includes the
// exits that still keep getting the limit's kind of rejection, because all waiting requests would
// rush to them when they reopen.
func mostAreLimited(exits []*exit, sign site.Sign) bool {
	limited := 0
	for _, x := range exits {
		isStillLimited := x.rejectionRun.sign == sign && x.rejectionRun.pauses >= rejectionsToLimit
		if x.meter.limited() || isStillLimited {
			limited++
		}
	}
	return 2*limited > len(exits)
}

// learnFrom has the site paced if ep shows a limit, and drops its rate once such limits have turned
// out to be chance.
func (o *observation) learnFrom(ep *episode) {
	if !ep.showsSomething() {
		return
	}

	o.learn(meansChance, ep.sign)
	if o.isChance(ep) {
		ep.marked = ep.proven
		return
	}
	if limit, found := (limitFinder{o.moment}).limitIn(ep); found {
		limit.Quota = o.site.history.quotaWaits.showQuota(ep.sign)
		c := o.counters(ep.sign)
		limit.Sustained = o.site.rates.sustained.take(pace.Counts{Pages: o.site.rates.served, Rejections: c.Rejections + c.ControlsRejected})
		o.emit(LearnRate{Limit: limit})
	}
}

// isChance passes ep to the pace.Comparison for its kind of rejection, and reports whether chance
// explains ep.
func (o *observation) isChance(ep *episode) bool {
	c := o.counters(ep.sign)
	verdict := c.comparison.Judge(pace.Incident{
		Pages: ep.servedBefore, Rejections: c.Rejections + c.ControlsRejected,
		Rate:   ep.rate,
		Began:  ep.began,
		Closed: ep.reopened.Sub(ep.began),
	}, o.now)

	// If this kind of rejection is not known as a limit, another kind has taught the rate.
	if verdict == pace.ShownToBeChance && o.knows(meansLimit, ep.sign) {
		o.learn(endsByItself, ep.sign)
		o.revokeLimit(ep.sign, "lower rates have only brought fewer pages")
	}
	return verdict != pace.MayBeLimit
}

// revokeLimit drops the limit with that kind of rejection, and the learned rate. The reason is for
// the trace.
func (o *observation) revokeLimit(sign site.Sign, reason string) {
	o.traceRevocation(sign, reason)
	o.site.facts.forget(meansLimit, sign)
	o.site.findings.Withdraw(gatewayapi.Limits)
	o.emit(LearnRate{Limit: revocation(o.now)})
}

func revocation(now time.Time) Limit { return Limit{Revoked: true, At: now} }
