package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// GroupAvailability is where a group stands with a site.
type GroupAvailability struct {
	// Unpromising says that the group has never worked, and has been refused several times in a row.
	Blocked, HasWorked, Unpromising bool
	// Unexplored says that it has never worked, but that too few of its exits were tried to give up on the others.
	Unexplored bool
	// Prohibited says that the group is blocked by its vendor, and not by the site.
	Prohibited bool
}

// Group returns the standing of the named group.
func (s *Site) Group(name string) GroupAvailability {
	if s == nil || s.groups[name] == nil {
		return GroupAvailability{}
	}
	g := s.groups[name]
	standing := GroupAvailability{Blocked: g.phase == blocked, Prohibited: g.byVendor, HasWorked: g.hasWorked()}
	if !standing.HasWorked {
		standing.Unpromising = g.refusals >= model.RejectionsToBan
		standing.Unexplored = g.firstTries.inARow < quarantinedToGiveUp
	}
	return standing
}

// Access says whether an exit may take a request for a site.
type Access uint8

// The kinds of access.
const (
	Open Access = iota
	// AwaitsControl lasts while a control request is under way, and AwaitsTest until a paused exit is tested again.
	AwaitsControl
	AwaitsTest
	// Excluded is for an exit that is not worth waiting for, because the site refuses it for long.
	Excluded
	// GroupBlocked is for the members of a blocked group.
	GroupBlocked
)

// Availability is where an exit stands with a site at one moment.
type Availability struct {
	Access Access
	// Until is when AwaitsTest or GroupBlocked is expected to end. Stated says that the site has named that time.
	Until  time.Time
	Stated bool
	// Test and Trial say that a request would test a paused exit or a blocked group, so that Sending must come first.
	Test, Trial bool
	// Unreliable says that the exit has not worked although others have, or that it keeps failing. Unusable says that it has also been rejected.
	Unreliable, Unusable bool
	// OnlyRejected says that the exit has had tries, of which none was served.
	OnlyRejected bool
	// Untried says that it has had none.
	Untried bool
	// Rests says that the exit should take a request only if no other can.
	Rests bool
	// HasRested says that a resting exit may be tried again by a request that lacks exits.
	HasRested bool
	// OnlyFor, unless it is empty, is the only principal that the exit is held back for. Another gateway has paused it.
	OnlyFor string
}

// For returns st as it applies to a principal.
func (st Availability) For(principal string) Availability {
	if st.OnlyFor != "" && st.OnlyFor != principal {
		st.Access = Open
		st.Until = time.Time{}
	}
	return st
}

var (
	unknownExit  exit
	unknownGroup group
)

// Availability says whether e may take a request now.
func (s *Site) Availability(e Exit, now time.Time) Availability {
	if s == nil {
		return Availability{}
	}
	x, g := s.records(e)
	neverWorked := !x.served && s.history.hasServed()
	st := Availability{
		Unreliable:   neverWorked || x.rejectionRun.pauses > 2,
		Unusable:     !x.served && x.phase == paused && g.hasWorked(),
		OnlyRejected: !x.served && x.phase != untried,
		Untried:      x.phase == untried,
		Rests:        x.rejectionRun.rest.ends.After(now) && moment{s, now}.mayRest(x, x.rejectionRun.sign),
	}
	st.HasRested = st.Rests && now.Sub(x.rejectionRun.last) >= restIfNeeded
	resume := s.resume(x, g, e, now)
	outlivesBlock := x.phase == working && !e.Rotating
	testedByControl := x.phase == paused && x.check != nil
	newIDTestsGroup := g.phase == open && e.Rotating && x.phase == untried
	switch {
	case x.phase == confirming:
		if x.until.IsZero() || x.until.After(now) {
			st.Access = AwaitsControl
		}
	case x.phase == banned && x.until.After(now):
		st.Access = Excluded
	case g.phase == blocked && !outlivesBlock:
		st.Trial = g.roleFor(e, x, now) != noRole
		if !st.Trial {
			st.Access = GroupBlocked
			st.Until = policy.Later(g.until, now)
		}
	case x.phase == quarantined && x.until.After(now):
		st.Access = Excluded
	case !resume.After(now) && !testedByControl:
		st.Test = x.phase == paused || newIDTestsGroup
	case x.rejectionRun.isLastingRefusal(), x.sharedRefusal && x.shared.After(now):
		st.Access = Excluded
		st.OnlyFor = x.onlyPausedFor(now)
	default:
		st.Access = AwaitsTest
		st.Until = policy.Later(policy.Later(resume, x.until), now)
		st.Stated = x.rejectionRun.end.After(now)
		st.OnlyFor = x.onlyPausedFor(now)
	}
	return st
}

// records returns those of e and its group, which must not be changed.
func (s *Site) records(e Exit) (*exit, *group) {
	return cmp.Or(s.exits[e.ID], &unknownExit), cmp.Or(s.groups[e.Group], &unknownGroup)
}

// resume returns when the next request or test may go through e, whose records are x and g.
func (s *Site) resume(x *exit, g *group, e Exit, now time.Time) time.Time {
	at := policy.Later(x.tested, x.shared)
	isNewID := x.phase == untried && e.Rotating
	if x.phase != paused && !isNewID {
		return at
	}
	until := x.until
	if endTest := policy.Later(x.rejectionRun.last.Add(model.LongestPause), s.history.nextEndTest); endTest.Before(until) {
		until = endTest
	}
	if g.phase == open && !s.isDecisive(&x.rejectionRun, now) {
		at = policy.Later(at, g.until)
	}
	return policy.Later(at, until)
}

// isDecisive reports whether k is old enough for its next test to make it lasting.
func (s *Site) isDecisive(k *rejectionRun, now time.Time) bool {
	lastingAfter := s.lastingAfter(k, now)
	return lastingAfter > 0 && !k.lasting && !k.namesEnd() && now.Sub(k.since) >= lastingAfter
}

// lastingAfter returns for how long k must last to be a ban, or 0 if it never is one.
func (s *Site) lastingAfter(k *rejectionRun, now time.Time) time.Duration {
	after := model.TraitsOf(k.sign).LastingAfter
	if after == 0 {
		return 0
	}
	// Under a limit or random failures, a few tests can all be unlucky. Some sites punish a client for a while that has met their limit.
	unlucky := s.facts.haveEnded(k.sign, now)
	penalty := k.sign.Outcome == site.Refused && k.since.Sub(s.history.toldToWait) < time.Minute
	if unlucky || penalty {
		return max(after, time.Minute)
	}
	return after
}

// HasServed reports whether the site has served the exit with that ID since its last ban.
func (s *Site) HasServed(id string) bool { return s != nil && s.exits[id] != nil && s.exits[id].served }
