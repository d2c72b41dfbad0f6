package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// GroupAvailability says whether a site serves or refuses a pool, a proxy list or a vendor.
type GroupAvailability struct {
	// Blocked says that the site refuses the group, or that the group's vendor prohibits the site.
	// Only an occasional trial request is sent through the group, to see whether that has changed.
	Blocked bool
	// HasWorked says that the site has served a member.
	HasWorked bool
	// Unpromising says that the group has never worked, and has been refused several times in a row.
	Unpromising bool
	// Unexplored says that the group has never worked, but that too few of its exits were tried to
	// give up on the others.
	Unexplored bool
	// Prohibited says that the group is blocked by its vendor, and not by the site.
	Prohibited bool
}

// Group returns the availability of the named group.
func (s *Site) Group(name string) GroupAvailability {
	if s == nil || s.groups[name] == nil {
		return GroupAvailability{}
	}

	g := s.groups[name]
	a := GroupAvailability{Blocked: g.phase == blocked, Prohibited: g.byVendor, HasWorked: g.hasWorked()}
	if !a.HasWorked {
		a.Unpromising = g.refusals >= model.RejectionsToBan
		a.Unexplored = g.firstTries.inARow < quarantinedToGiveUp
	}
	return a
}

// Access says whether an exit may take a request for a site.
type Access uint8

// The values of Access say whether an exit takes a request, or why it does not.
const (
	// Open lets the request through.
	Open Access = iota
	// AwaitsControl lasts while a control request is under way.
	AwaitsControl
	// AwaitsTest lasts until a paused exit may take one request, to see whether the site accepts it
	// again.
	AwaitsTest
	// Excluded is for an exit that is not worth waiting for, because the site refuses it for long.
	Excluded
	// GroupBlocked is for the members of a blocked group.
	GroupBlocked
)

// Availability says whether an exit may take a request for a site at one moment, and how well it
// has worked there.
type Availability struct {
	Access Access
	// Until is when AwaitsTest or GroupBlocked is expected to end.
	Until time.Time
	// Stated says that the site itself has named the time in Until.
	Stated bool
	// Test says that the next request would test whether the site accepts a paused exit again. The
	// caller must report the event Sending before it sends that request.
	Test bool
	// Trial says that the exit's group is blocked, and that the next request through the exit would
	// test whether the block has ended. The caller must report the event Sending before it sends
	// that request.
	Trial bool
	// Unreliable says that the exit has not worked although other exits have, or that it keeps failing.
	Unreliable bool
	// Unusable says that the exit is paused and has never worked, although its group has.
	Unusable bool
	// OnlyRejected says that the exit has had tries, of which none was served.
	OnlyRejected bool
	// Untried says that the exit has had no try.
	Untried bool
	// Rests says that the exit should take a request only if no other can.
	Rests bool
	// WasRefused says that the exit rests or has rested, and has not been served since.
	WasRefused bool
	// HasRested says that a resting exit may be tried again by a request that lacks exits.
	HasRested bool
	// OnlyFor, unless it is empty, is the only principal that the exit is held back for. Another
	// gateway has paused it.
	OnlyFor string
	// WrongPages says which requests should use the exit only if no other can.
	WrongPages WrongPages
}

// For returns the availability as it applies to a principal.
func (a Availability) For(principal string) Availability {
	if a.OnlyFor != "" && a.OnlyFor != principal {
		a.Access = Open
		a.Until = time.Time{}
	}
	return a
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
	a := Availability{
		Unreliable:   neverWorked || x.rejectionRun.pauses > 2,
		Unusable:     !x.served && x.phase == paused && g.hasWorked(),
		OnlyRejected: !x.served && x.phase != untried,
		Untried:      x.phase == untried,
		WrongPages:   s.wrongPagesOf(x),
		Rests:        x.rejectionRun.rest.ends.After(now) && moment{s, now}.mayRest(x, x.rejectionRun.sign),
	}
	if g.awaitsNewExit(now) && !g.wasPaused { // No pause keeps retries from the old exits, but only the new one can help.
		a.Unreliable = !e.Joined.After(g.boughtAt)
	}
	a.WasRefused = x.rejectionRun.rest.count > 0 && moment{s, now}.mayRest(x, x.rejectionRun.sign)
	a.HasRested = a.Rests && now.Sub(x.rejectionRun.last) >= restIfNeeded

	resume := s.resume(x, g, e, now)
	outlivesBlock := x.phase == working && !e.Rotating
	testedByControl := x.phase == paused && x.check != nil
	newIDTestsGroup := g.phase == open && e.Rotating && x.phase == untried
	switch {
	case x.phase == confirming:
		if x.until.IsZero() || x.until.After(now) {
			a.Access = AwaitsControl
		}
	case x.phase == banned && x.until.After(now):
		a.Access = Excluded
	case g.phase == blocked && !outlivesBlock:
		a.Trial = g.roleFor(e, x, now) != noRole
		if !a.Trial {
			a.Access = GroupBlocked
			a.Until = policy.Later(g.until, now)
		}
	case x.phase == quarantined && x.until.After(now):
		a.Access = Excluded
	case !resume.After(now) && !testedByControl:
		a.Test = x.phase == paused || newIDTestsGroup || !s.nextOutageTest(x, g, e).IsZero()
	case x.rejectionRun.isLastingRefusal(), x.sharedRefusal && x.shared.After(now):
		a.Access = Excluded
		a.OnlyFor = x.onlyPausedFor(now)
	default:
		a.Access = AwaitsTest
		a.Until = policy.Later(policy.Later(resume, x.until), now)
		a.Stated = x.rejectionRun.end.After(now)
		a.OnlyFor = x.onlyPausedFor(now)
	}
	return a
}

// records returns the records of e and its group. They must not be changed, because all unknown
// exits and groups share theirs.
func (s *Site) records(e Exit) (*exit, *group) {
	return cmp.Or(s.exits[e.ID], &unknownExit), cmp.Or(s.groups[e.Group], &unknownGroup)
}

// resume returns when the next client or control request may go through e, whose records are x and g.
func (s *Site) resume(x *exit, g *group, e Exit, now time.Time) time.Time {
	at := policy.Later(policy.Later(x.tested, x.shared), s.nextOutageTest(x, g, e))
	isNewID := x.phase == untried && e.Rotating
	if x.phase != paused && !isNewID {
		return at
	}

	until := x.until
	// One request for the whole site is sent from time to time before a distant end that the site
	// has stated, because that end may be false.
	endTest := policy.Later(x.rejectionRun.last.Add(model.LongestPause), s.history.nextEndTest)
	if endTest.Before(until) {
		until = endTest
	}
	if g.phase == open && !s.isDecisive(&x.rejectionRun, now) {
		at = policy.Later(at, g.until)
	}
	return policy.Later(at, until)
}

// isDecisive reports whether the run of rejections is so old that it counts as lasting if the exit
// is rejected once more after its pause.
func (s *Site) isDecisive(run *rejectionRun, now time.Time) bool {
	lastingAfter := s.lastingAfter(run, now)
	return lastingAfter > 0 && !run.lasting && !run.statesEnd() && now.Sub(run.since) >= lastingAfter
}

// lastingAfter returns for how long the run of rejections must last to be a ban, or 0 if its kind
// of rejection never means a ban.
func (s *Site) lastingAfter(run *rejectionRun, now time.Time) time.Duration {
	after := model.TraitsOf(run.sign).LastingAfter
	if after == 0 {
		return 0
	}

	// Under a limit or random failures, a few requests that test a paused exit can all be rejected
	// by bad luck. Some sites also refuse a client for a while after it has met their limit.
	unlucky := s.facts.haveEnded(run.sign, now)
	penalty := run.sign.Outcome == site.Refused && run.since.Sub(s.history.toldToWait) < time.Minute
	if unlucky || penalty {
		return max(after, time.Minute)
	}
	return after
}

// HasServed reports whether the site has served the exit with that ID since its last ban.
func (s *Site) HasServed(id string) bool { return s != nil && s.exits[id] != nil && s.exits[id].served }

// MayLimit reports whether the exit with that ID has ever been told to slow down, or been rejected a
// request that got no retry. That does not expire, because the first exit to recover would then get
// all the requests that avoid such exits.
func (s *Site) MayLimit(id string) bool {
	return s != nil && s.exits[id] != nil && s.exits[id].meter.mayBeLimited
}

// LastServed returns when the last page was requested through the exit with that ID, or zero.
func (s *Site) LastServed(id string) time.Time {
	if s == nil || s.exits[id] == nil {
		return time.Time{}
	}
	return s.exits[id].meter.latest
}
