package gateway

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// noteLimit records a rate limit, and returns how long the pause is. check, unless it is nil, starts a control request that can end the
// pause. It must run under the mutex, before the try ends.
func (r *route) noteLimit(head *message.Head, mayRepeat bool) (pause time.Duration, check func(time.Time)) {
	g, p, t := r.g, r.page, r.try
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	g.countResponseLocked(t, site.Classification{Result: site.RateLimited})
	retryAfter, _ := site.RetryAfter(head, now)
	if p.onlyURLLimited {
		return p.retry.OwnPause(retryAfter), nil
	}
	known := g.openSiteLocked(t, now)
	l := known.Limit(g.exitOf(t.outlet), retryAfter, now)
	if l.Accepted > 0 {
		p.limit = &limitSeen{site: t.siteKey(), at: now, Limit: gatewayapi.Limit{
			Accepted: l.Accepted, Span: gatewayapi.MillisOf(l.Span), Pause: gatewayapi.MillisOf(l.Pause), Announced: retryAfter > 0,
		}}
		if !mayRepeat {
			g.pacing.noteLimit(p.limit, now)
		}
	}
	if l.Began && !slices.Contains(p.paused, t.outlet) {
		p.paused = append(p.paused, t.outlet)
	}
	control, ok := controlFor(known, t, p.to, now)
	if !ok || !p.retry.Doubts(l) {
		return l.Pause, nil
	}
	e := newErrand(p.to, control, forControl)
	return l.Pause, func(time.Time) { g.checkLimitLocked(p, t, e) }
}

// checkLimitLocked sends e through the exit of from, which a limit of p has paused. A normal response ends all pauses that p has caused.
func (g *Gateway) checkLimitLocked(p *page, from *try, e *errand) {
	t := g.followUpLocked(from, from.hold)
	g.errands.Go(func() {
		finding := e.finding(g.runErrand(t, e))
		g.mu.Lock()
		defer g.mu.Unlock()
		now := g.o.Clock.Now()
		if finding == blocks.ControlNormal {
			p.onlyURLLimited = true
			for _, paused := range p.paused {
				g.openSiteLocked(t, now).Resume(g.exitOf(paused))
			}
			g.announceLocked()
		}
		g.endLocked(t, now)
	})
}
