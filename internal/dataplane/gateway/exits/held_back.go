package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// nearEnd is the furthest ahead that the stated end of a pause may lie for a request to wait as long as
// it can. It is better to tell a crawler at once about a later end, such as that of a daily quota.
const nearEnd = time.Hour

// heldBack decides what a request does next if the evidence about its site, such as a pause or a
// block, keeps it from an exit, and the gateway has found no other exit for it.
func (c *chooser) heldBack(s *survey) choice {
	if c.request.Page.BestEffort {
		return c.withoutWaiting(s)
	}

	// Only the end of the pause is worth waiting for if no ban can end sooner, or if the site is
	// down and no new exit is on its way.
	onlyPauseMatters := !s.cooling && s.trial.IsZero() || !s.pause.down.IsZero() && !s.replacing
	switch {
	case s.open, len(s.avoid) == 0:
		return choice{action: ask}
	case s.suspected:
		return c.awaitCheck()
	case !s.groupLeft && s.unpaid != nil:
		return c.awaitBudget(s.unpaid)
	case !s.groupLeft && s.trial.After(c.deadline):
		return c.awaitLastResort(s)
	case s.pause.until.IsZero():
		return c.waitFor(c.m.waiting.changed, AllBlocked)
	case onlyPauseMatters, c.left() <= 0:
		return c.awaitPause(s.pause)
	}
	return c.await(hold{Reason: Paused, RetryAfter: s.pause.until.Sub(c.now), deadline: c.deadline})
}

// withoutWaiting decides what a best-effort request (Page.BestEffort) does when its exits are held
// back, for example by pauses or blocks. Such a request may only wait for a free slot of a capped
// proxy, as a tunnel would.
func (c *chooser) withoutWaiting(s *survey) choice {
	switch {
	case s.open:
	case !s.pause.until.IsZero():
		return c.awaitPause(s.pause)
	case len(s.avoid) > 0: // the site refuses these exits for other requests, and a tunnel would try them all the same
		return choice{action: reject, refusal: &Refusal{Reason: AllBlocked, Advice: LastResort}}
	case s.cooling:
		return refuse(NothingFree)
	}
	return choice{action: ask}
}

// awaitCheck makes the request wait for the result of a control request that is testing an exit. It
// does so even if the request would not wait for a new exit.
func (c *chooser) awaitCheck() choice {
	return c.await(hold{Reason: Checking, deadline: policy.Later(c.request.Page.Deadline, c.deadline)})
}

// pause describes a period in which one exit must not be used for a site.
type pause struct {
	// until is the end of the pause.
	until time.Time
	// stated says that the site itself has said when the pause ends, for example with Retry-After.
	stated bool
	// site is the key of the site or the hosting platform for which the exit is paused: a
	// site.Site.Key or a site.PlatformKey.
	site string
	// down is since when the site has been down (blocks.Overview.DownSince), or zero.
	down time.Time
	// isReleased says that a user has ended the hold for that outage.
	isReleased bool
	// hopeless says that the host has never served, and is a small one of a broad crawl.
	hopeless bool
	// namespace is that of the exit.
	namespace string
}

// isOutage reports whether the site is down, and has not said for how long.
func (p pause) isOutage() bool { return !p.down.IsZero() && !p.stated }

func (c *candidates) pauseOf(p *inventory.Proxy, s standing) pause {
	namespace := p.Spec.Namespace
	site := cmp.Or(c.request.crawled.Platform().KeyIn(namespace), c.siteKey(namespace).Site)
	overview := c.known(namespace).Overview()
	return pause{
		until: s.until, stated: s.isStated, site: site, down: overview.DownSince, isReleased: overview.IsReleased,
		hopeless: !overview.Reached && c.effort(namespace) != breadth.Full, namespace: namespace,
	}
}

// forPause returns until when the request may wait for the end of the pause p. An outage delays a
// client only once, unless it has interrupted the crawl and so counts as any other pause.
func (c *chooser) forPause(p pause) time.Time {
	if c.waitsOutPause(p) {
		return c.request.Page.Deadline
	}
	return c.forFirstWait(p)
}

// forFirstWait is forPause if the client's wait counts from the start of an outage.
func (c *chooser) forFirstWait(p pause) time.Time {
	switch {
	case p.hopeless && c.need.Responded: // such a request gets only quick retries
		return c.now
	case p.isReleased:
		return c.now
	case p.isOutage():
		return timing.Earliest(c.request.Page.Deadline, p.down.Add(c.client.Wait))
	}
	return c.request.Page.Deadline
}

// awaitPause makes the request wait for the end of the exit's pause p if the pause ends within the
// time that forPause allows, even if the request would not wait for a new exit.
func (c *chooser) awaitPause(p pause) choice {
	h := hold{
		Reason: Paused, RetryAfter: p.until.Sub(c.now), end: p.until, deadline: c.forPause(p),
		neverWaits: c.request.Page.BestEffort, waitsOut: c.waitsOutPause(p),
	}
	if p.isOutage() {
		h.Reason = SiteDown
	}
	if p.hopeless && h.end.After(h.deadline) && !c.request.isRobots() { // the user is told of such hosts
		c.request.crawled.GiveUp(p.namespace, breadth.OwnExit)
	}
	return c.await(h)
}

// waitsOutPause is waitsOut for the pause p, which may be one of many in an outage.
func (c *candidates) waitsOutPause(p pause) bool {
	switch {
	case p.hopeless:
		// A broad crawl has other hosts, even if none of them has just served it.
		return false
	case p.isReleased, p.isOutage() && !c.m.evidence.Breadth.IsInterrupted(c.client.Principal, p.site, p.down, c.now):
		// Nothing suggests that the site will come back soon.
		return false
	}
	return c.waitsOut(p.site, p.until)
}

// waitsOut reports whether the request should wait until its deadline, although its exits are held back
// beyond that deadline, until end. A crawler that gets its errors at once would use up its whole list of
// URLs in seconds. But a crawler that other sites serve has better uses for its connections.
func (c *candidates) waitsOut(site string, end time.Time) bool {
	isNear := !end.IsZero() && end.Sub(c.now) <= nearEnd
	return isNear && !c.request.Page.staysInTier() &&
		!c.m.evidence.Breadth.HasOtherWork(c.client.Principal, site, c.now)
}
