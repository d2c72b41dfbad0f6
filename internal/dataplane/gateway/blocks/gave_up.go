package blocks

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// gaveUp follows a request that has failed for good. If its URL was to blame, a limiter has counted its tries like any others.
func (o *observation) gaveUp(rejections []*RejectedTry) {
	s, last := o.site, rejections[len(rejections)-1]
	if !last.Verdict.LeavesURLInDoubt() || last.OldCookies || s.heads.explain(last) {
		return
	}
	s.heads.add(last)
	if i := last.episode; last.LacksControl() && !last.BlamesRequest && i != nil && i.reopened.IsZero() {
		i.gaveUp = last.Sign // the exit may still turn out to be the cause
	} else {
		o.learn(meansBadURL, last.Sign)
	}
	if last.BlamesRequest && len(rejections) > 1 {
		s.badURLs.add(last)
	}
	if last.BlamesRequest && !last.ExitNotCleared {
		o.counters(last.Sign).gaveUp++
	}
	for _, r := range rejections {
		if x := s.exits[r.Exit.ID]; x != nil && r.Sign == last.Sign && r.mayBeURL() {
			s.rates.run.add(r.Sent, s.rates.activeSince)
			x.meter.run.add(r.Sent, s.rates.activeSince)
		}
	}
}

// abandoned follows a request whose client has left before a retry could show that its URL works. If pauses outlast the clients' timeout,
// every rejected request ends so, and no rate would be learned or lowered. So a rejection counts without that proof if only a limit is likely.
func (o *observation) abandoned(rejections []*RejectedTry) {
	for _, r := range rejections {
		isKnownLimit := o.knows(meansLimit, r.Sign)
		switch {
		case r.episode == nil, r.episode.unserved: // the exit may be unusable
		case r.BlamesRequest, r.isSuspect(), o.knows(meansBadURL, r.Sign): // the URL may be the cause
		case !isKnownLimit && r.Login != 0: // the limit may be on the login
		case isKnownLimit, r.Sign.Outcome == site.Limited:
			r.episode.prove(r.Sign)
			o.learnFrom(r.episode)
		}
	}
}
