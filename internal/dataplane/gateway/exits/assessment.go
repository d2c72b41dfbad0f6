package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

// Assessment is what package retry needs to know about a try that has failed or was rejected: what
// its site has shown so far, and which other exits its request has.
type Assessment struct {
	// SiteHasWorked says that the site has given a normal response, so that control requests can tell
	// why it is unreachable. It is false for a session that uses an exit ID of a rotating vendor.
	SiteHasWorked bool
	// GroupHasWorked says that the site has served some proxy of the try's group
	// (blocks.GroupAvailability.HasWorked).
	GroupHasWorked bool
	// Unpromising says that the try's group of proxies has never worked at the site, and has been
	// refused several times in a row (blocks.GroupAvailability.Unpromising).
	Unpromising bool
	// JustReached says that the request's host and port have recently responded through the try's group.
	JustReached bool
	// Flaky says that connections through the try's group often fail by chance.
	Flaky  bool
	Effort breadth.Effort
	// Guest says that the host has served no page, and shares the pauses of a hosting platform,
	// whose hosts have one common rate limit. It is false while the request may be the only way to
	// find the platform's limit, because no limit is known and the crawl has no other work.
	Guest bool
	// HostRejections counts the earlier rejections of all requests to the host that got only a few
	// quick tries (breadth.Brief).
	HostRejections int
	// Unexplained counts the request's rejections that were judged, with or without a control
	// request, and whose exits have not been shown to have caused them.
	Unexplained int

	// HasDearer says that a higher tier has an exit for the request.
	HasDearer bool
	// CanExplore says that trying further exits may help: the site has served no exit of the try's
	// group of proxies, and the tier has an exit that the site has not rejected yet.
	CanExplore bool
	// OutsideSession says that the try belongs to a session, but goes to a host outside the site
	// that the session is for, such as an advertiser.
	OutsideSession bool
	// SessionIsNew says that the request's session has received nothing but rejections through the
	// exit, from any host, and that the site has served no other request through the exit either.
	// Moving the session to another exit then costs nothing.
	SessionIsNew bool
	// SessionHasBetterExit says that a new session (see SessionIsNew) could move to another exit of
	// its tier.
	SessionHasBetterExit bool
	// SessionHasDearerExit says that a new session (see SessionIsNew) could move to a higher tier.
	SessionHasDearerExit bool
}

func assess(t *Try, now time.Time) Assessment {
	c, known := t.candidates(now), t.m.evidence.Assess(&t.subject)
	// Individual exits of a rotating vendor often fail. A session finds a better exit sooner by
	// testing a tunnel through another exit (Need.TunnelTest) than by control requests.
	isSessionOnID := t.exit.Vendor != nil && t.client.Session != ""
	a := Assessment{
		SiteHasWorked:  known.Reached && !isSessionOnID,
		GroupHasWorked: known.Group.HasWorked, Unpromising: known.Group.Unpromising,
		Flaky: t.m.evidence.Performance.Group(&t.subject, now).IsFlaky(), Effort: c.effort(t.spec.Namespace),
		OutsideSession: isOutsideSession(t),
		HasDearer:      c.hasDearer(t.spec.Tier), CanExplore: isUnexplored(t, known) && c.hasBetterExit(t),
		SessionIsNew: isOfNewSession(t, known),
	}
	a.JustReached = t.m.evidence.Destinations.WasJustReached(&t.subject, t.request().Page.Address, now)
	a.Guest = isGuestAmongOthers(t, now)
	if a.Effort == breadth.Brief {
		a.HostRejections = t.request().crawled.Rejected
	}

	for _, rejection := range c.request.rejections {
		if !rejection.IsExplained() {
			a.Unexplained++
		}
	}

	if a.SessionIsNew {
		a.SessionHasBetterExit = c.hasBetterExit(t)
		a.SessionHasDearerExit = a.Effort != breadth.Single && c.hasExitAbove(t.spec.Tier)
	}
	return a
}

func isGuestAmongOthers(t *Try, now time.Time) bool {
	host := t.subject.Crawled
	if host.Platform() == nil || !host.Membership.IsGuest() {
		return false
	}
	return host.Platform().IsLimiting(now) ||
		t.m.evidence.Breadth.HasOtherWork(t.client.Principal, t.subject.PlatformKey().Site, now)
}

// isUnexplored reports whether the site has served no exit of the group of t, and further exits are
// worth a try. A forbidden robots.txt is too common to justify trying further exits.
func isUnexplored(t *Try, known judgement.Assessment) bool {
	switch r := t.request(); {
	case t.Site().StatesMaxTries(), r.isRobots():
		return false
	case !t.Site().Learns() && known.HasServed:
		// The site has served this exit, although the record of its group may not show that,
		// because it does not count static files. And no control request can show that the
		// requested file is missing.
		return false
	case t.suspicion == nil:
		// No record is kept of failed connections to a site that has never been reached, so only
		// the host's first request may try one exit after another.
		return r.isFirstURL && t.exit.Vendor == nil && !known.Reached
	}
	return known.Group.Unexplored
}

func isOfNewSession(t *Try, known judgement.Assessment) bool {
	mayMove := t.client.Session != "" && !t.client.Strict && t.exit.Vendor == nil && !t.Site().StatesMaxTries()
	return mayMove && t.lease != nil && !t.lease.Served && !known.HasServed
}

// LimitsWith reports whether the site is known to signal its rate limit with the given kind of
// rejection.
func (t *Try) LimitsWith(sign site.Sign) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.known().LimitsWith(sign, t.m.o.Clock.Now())
}
