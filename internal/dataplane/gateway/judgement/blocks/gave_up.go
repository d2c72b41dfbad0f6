package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// gaveUp follows a request that has failed for good.
func (o *observation) gaveUp(rejections []*RejectedTry) {
	s, last := o.site, rejections[len(rejections)-1]
	if !last.Verdict.LeavesURLInDoubt() || last.OldCookies || s.urls.HeadIsUnsupported(last.url(), last.Sign) {
		return
	}

	s.urls.GaveUp(last.url(), last.Sign, last.BlamesRequest && len(rejections) > 1)
	if ep := last.episode; last.LacksControl() && !last.BlamesRequest && ep != nil && ep.reopened.IsZero() {
		ep.gaveUp = last.Sign // The exit may still turn out to have caused the rejection.
	} else {
		o.learn(meansBadURL, last.Sign)
	}
	// A link that is unlikely to have lapsed is simply forbidden if its exit is known to work.
	if last.link != (rules.LinkTests{}) && (last.Link != ownership.Lasting || last.LeavesLinkOpen()) {
		o.note(gatewayapi.DeadLinks, last.Sign)
	}
	if last.BlamesRequest && !last.ExitNotCleared {
		o.counters(last.Sign).GaveUp++
	}

	// If the URL was to blame, a limiter has accepted its tries like any others.
	for _, r := range rejections {
		if x := s.exits[r.Exit.ID]; x != nil && r.Sign == last.Sign && r.mayBeURL() {
			s.rates.run.Add(r.Sent, s.rates.activeSince)
			x.meter.run.Add(r.Sent, s.rates.activeSince)
		}
	}
}

// abandoned follows a request whose client has left before a retry could show that its URL works. If
// pauses outlast the clients' timeout, every rejected request ends so, and no rate would be learned or
// lowered. A rejection therefore counts without that proof if a limit is its only likely cause.
func (o *observation) abandoned(rejections []*RejectedTry) {
	for _, r := range rejections {
		isKnownLimit := o.knows(meansLimit, r.Sign)
		switch {
		case r.episode == nil, r.episode.unserved: // The exit may be unusable.
		case r.BlamesRequest, r.isSuspect(), o.knows(meansBadURL, r.Sign): // The URL may be the cause of the rejection.
		case !isKnownLimit && r.Login != 0: // The limit may be on the login.
		case isKnownLimit, r.Sign.Outcome == site.Limited:
			r.episode.prove(r.Sign)
			o.learnFrom(r.episode)
		}
	}
}
