package gateway

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// maxAvoided bounds the proxies that one question names.
	maxAvoided = 1000
	// hinderedWait bounds the time in the operator's queue while some exits are held back, because the operator cannot see them return.
	hinderedWait = time.Second
)

// exitOf describes o. A rotating proxy without an exit stands for a new one.
func (g *Gateway) exitOf(o outlet) blocks.Exit {
	s := o.proxy.spec
	if s.Rotating != nil || o.exit != nil {
		return blocks.Exit{ID: o.id(), Name: s.Name, Group: s.Group, Disposable: true}
	}
	return blocks.Exit{ID: s.ID, Name: s.Name, Group: s.Group, GroupSize: g.groupSizes[s.groupKey()], Joined: o.proxy.joined}
}

// knownLocked returns what is known about the exits of a namespace for host, which can be nil.
func (g *Gateway) knownLocked(namespace, host string) *blocks.Site {
	return g.known.Get(blocks.Key{Namespace: namespace, Site: g.sites.Load().Find(namespace, host).Key})
}

func (t *try) siteKey() blocks.Key { return blocks.Key{Namespace: t.spec.Namespace, Site: t.site.Key} }

// openSiteLocked returns what is known about the site of t, for adding to it.
func (g *Gateway) openSiteLocked(t *try, now time.Time) *blocks.Site {
	return g.known.Open(t.siteKey(), t.host, t.client.principal, now)
}

// standingLocked says whether the inspected request r may go through o.
func (g *Gateway) standingLocked(r *route, o outlet, now time.Time) (blocks.Standing, time.Time) {
	known := g.knownLocked(o.proxy.spec.Namespace, r.host)
	if known == nil || r.page.lastResort {
		return blocks.Open, now
	}
	standing, until := known.Standing(g.exitOf(o), now)
	if r.page.retry.Strict && refused(standing) { // it has no other exit
		return blocks.Open, now
	}
	r.page.hindered = r.page.hindered || standing != blocks.Open
	return standing, until
}

func refused(s blocks.Standing) bool { return s == blocks.Excluded || s == blocks.Blocked }

// beginPageLocked adds to a new try what an inspected request needs.
func (g *Gateway) beginPageLocked(r *route, t *try, now time.Time) {
	t.inspected = true
	t.extra = r.page.retry.Exceeds(t.spec.Tier)
	if t.exit != nil {
		t.exit.sites = addTrace(t.exit.sites, t.siteKey())
	}
	known, exit := g.known.Get(t.siteKey()), g.exitOf(t.outlet)
	if !known.IsBlocked(exit.Group) {
		return
	}
	if standing, _ := known.Standing(exit, now); standing != blocks.Open || r.page.lastResort {
		return
	}
	mayBuy := func() bool {
		return strings.HasPrefix(exit.Group, gatewayapi.PoolGroup) && !g.surveyLocked(r, policy.AllTiers, now).groupLeft
	}
	t.testing = known.Begin(exit, mayBuy, now)
}

// holdBackLocked says what a request does that has met an exit that is held back, and has found no other in the view. left is how long
// it may still wait. If the choice is to ask, the operator must leave out the proxies in avoid.
func (g *Gateway) holdBackLocked(r *route, left time.Duration, now time.Time) (c choice, avoid []string) {
	o := g.outlookLocked(r, r.tiers(), now)
	switch {
	case o.open, len(o.avoid) == 0:
		return choice{action: ask}, o.avoid
	case o.suspected:
		return g.awaitInquiryLocked(r, left, now), nil
	case !o.groupLeft && o.unpaid != nil:
		return g.unpaidLocked(o.unpaid, now), nil
	case !o.groupLeft && o.trial.Sub(now) > left && r.page.tries == 0:
		r.page.lastResort = true
		return again, nil
	case !o.groupLeft && o.trial.Sub(now) > left:
		return rejectWith(nothingFree), nil
	case !o.resume.IsZero() && !o.cooling && o.trial.IsZero():
		return g.awaitPauseLocked(o.resume, left, now), nil
	}
	return waitFor(g.changed, 0, nothingFree), nil
}

// awaitInquiryLocked waits for a control request, even if r would not wait for a new exit.
func (g *Gateway) awaitInquiryLocked(r *route, left time.Duration, now time.Time) choice {
	return waitFor(g.changed, max(r.page.retry.Deadline.Sub(now)-left, 0)+callTimeout, nothingFree)
}

func (g *Gateway) awaitPauseLocked(resume time.Time, left time.Duration, now time.Time) choice {
	pause := resume.Sub(now)
	limited := rateLimited(pause)
	if pause > left {
		return rejectWith(limited)
	}
	return waitFor(g.changed, 0, limited)
}

// useLeaseLocked starts a try under h, unless its exit is held back for an inspected request. left is how long r may still wait.
func (g *Gateway) useLeaseLocked(r *route, h *hold, left time.Duration, now time.Time) choice {
	standing, until := blocks.Open, now
	if r.page != nil {
		standing, until = g.standingLocked(r, h.outlet, now)
	}
	switch {
	case standing == blocks.Open:
		return useTry(g.beginLocked(r, h.proxy, h, now))
	case r.session == "" || refused(standing):
		g.dropIfUnusedLocked(h)
		return choice{action: ask}
	case standing == blocks.Suspected:
		return g.awaitInquiryLocked(r, left, now)
	}
	return g.awaitPauseLocked(until, left, now)
}
