package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// Exit is a proxy as it matters here.
type Exit struct {
	// ID differs between two instances under one Name. For an ID of a rotating vendor, Vendor is that of its proxy.
	ID, Name, Vendor string
	Group            string
	// GroupSize counts the available members of the group, and Joined is when this one became available.
	GroupSize int
	Joined    time.Time
	// Disposable says that the group has any number of exits like this one, which is dropped once it is refused. GroupSize and Joined are unset then.
	Disposable bool
	// Replaceable says that a ban could bring a new address.
	Replaceable bool
}

// Site is what is known about the exits of one namespace for one site. Only Observe and Logins.Admit change it. A nil *Site knows nothing,
// and ignores events.
type Site struct {
	table *Table
	key   Key
	// seen, Host and principal are those of the last request.
	seen            time.Time
	Host, principal string

	exits  map[string]*exit
	groups map[string]*group
	// paused has the exits in that phase, by ID.
	paused map[string]*exit

	facts    facts
	history  history
	rates    rates
	controls controlBook
	Logins   Logins
	notes    notes
	// guardsStatic says that the site refuses even static files to an exit that it bans, so that they show that an exit works.
	guardsStatic bool
	doubted      doubtedBodies
}

// exit is the record of one exit at one site.
type exit struct {
	exitState
	Exit
	seen time.Time
	// served says that the exit has got a normal response since its last ban, and servedPage that one was not static.
	served, servedPage bool
	// inquiry is the one that is under way, or nil.
	inquiry *Inquiry
	// tested is until when a request tests the exit, and shared until when another gateway has it paused.
	tested, shared time.Time
	// role is that of the try that the exit has under way in a blocked group.
	role role
	// incident is that of the streak, or nil.
	incident *incident
	meter    exitMeter
}

func (x *exit) hasWorked(guardsStatic bool) bool { return x.servedPage || x.served && guardsStatic }

// Observe takes an event, and returns what must be done because of it.
func (s *Site) Observe(event Event, now time.Time) []Effect {
	if s == nil {
		return nil
	}
	m := moment{s, now}
	o := observation{moment: m, judge: judge{m}, learner: rateLearner{m}}
	o.take(event)
	return o.effects
}

// Overview is what a request needs to know about its site.
type Overview struct {
	// Reached says that the site has given a normal response. Slowest is about the longest time that recent ones have taken.
	Reached bool
	Slowest time.Duration
	// DownSince is since when every try has failed or found the site unreachable, also through the exit that worked last. It is usually zero.
	DownSince time.Time
}

// Overview returns that of s.
func (s *Site) Overview() Overview {
	if s == nil {
		return Overview{}
	}
	h := &s.history
	o := Overview{Reached: !h.first.IsZero(), Slowest: h.slowest}
	if outcome := h.trouble.paused.Outcome; (outcome == site.Failed || outcome == site.Unreachable) && !s.lastExitWorks() {
		o.DownSince = h.trouble.since
	}
	return o
}

func (s *Site) lastExitWorks() bool {
	last := s.exits[s.history.lastExit]
	return last != nil && last.phase == working
}

// LimitsWith reports whether the site is known to show a rate limit by that sign.
func (s *Site) LimitsWith(sign site.Sign, now time.Time) bool {
	return s != nil && s.facts.hold(meansLimit, sign, now)
}

// GroupStanding is where a group stands with a site.
type GroupStanding struct {
	// Unpromising says that the group has never worked, and has been refused several times in a row.
	Blocked, HasWorked, Unpromising bool
}

// Group returns the standing of the named group.
func (s *Site) Group(name string) GroupStanding {
	if s == nil || s.groups[name] == nil {
		return GroupStanding{}
	}
	g := s.groups[name]
	return GroupStanding{Blocked: g.phase == blocked, HasWorked: g.hasWorked(), Unpromising: !g.hasWorked() && g.refusals >= rejectionsToBan}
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

// Standing is where an exit stands with a site at one moment.
type Standing struct {
	Access Access
	// Until is when AwaitsTest or GroupBlocked is expected to end. Stated says that the site has named that time.
	Until  time.Time
	Stated bool
	// Test and Trial say that a request would test a paused exit or a blocked group, so that Sending must come first.
	Test, Trial bool
	// Unreliable says that the exit has not worked although others have, or that it keeps failing. Unusable says that it has also been rejected.
	Unreliable, Unusable bool
}

var (
	unknownExit  exit
	unknownGroup group
)

// Standing says whether e may take a request now.
func (s *Site) Standing(e Exit, now time.Time) Standing {
	if s == nil {
		return Standing{}
	}
	x, g := s.records(e)
	neverWorked := !x.served && !s.history.first.IsZero()
	st := Standing{Unreliable: neverWorked || x.streak.pauses > 2, Unusable: !x.served && x.phase == paused && g.hasWorked()}
	resume := s.resume(x, g, e, now)
	switch {
	case x.phase == confirming:
		if x.until.IsZero() || x.until.After(now) {
			st.Access = AwaitsControl
		}
	case x.phase == banned && x.until.After(now):
		st.Access = Excluded
	case g.phase == blocked && (x.phase != working || e.Disposable):
		st.Trial = g.roleFor(e, x, now) != noRole
		if !st.Trial {
			st.Access = GroupBlocked
			st.Until = policy.Later(g.until, now)
		}
	case x.phase == setAside && x.until.After(now):
		st.Access = Excluded
	case !resume.After(now) && (x.phase != paused || x.inquiry == nil):
		st.Test = x.phase == paused || g.phase == open && e.Disposable && x.phase == untried
	case x.streak.lasting && x.streak.sign.Outcome == site.Refused && !x.streak.namesEnd():
		st.Access = Excluded
	default:
		st.Access = AwaitsTest
		st.Until = policy.Later(policy.Later(resume, x.until), now)
		st.Stated = x.streak.end.After(now)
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
	if x.phase != paused && (x.phase != untried || !e.Disposable) {
		return at
	}
	until := x.until
	if endTest := policy.Later(x.streak.last.Add(longestPause), s.history.nextEndTest); endTest.Before(until) {
		until = endTest
	}
	lastingAfter := s.lastingAfter(&x.streak, now)
	decisive := x.phase == paused && lastingAfter > 0 && !x.streak.lasting && !x.streak.namesEnd() && now.Sub(x.streak.since) >= lastingAfter
	if g.phase == open && !decisive {
		at = policy.Later(at, g.until)
	}
	return policy.Later(at, until)
}

// lastingAfter returns for how long k must last to be a ban, or 0 if it never is one.
func (s *Site) lastingAfter(k *streak, now time.Time) time.Duration {
	after := traitsOf(k.sign).lastingAfter
	// Under a limit or random failures, a few tests can all be unlucky. Some sites punish a client for a while that has met their limit.
	unlucky := s.facts.haveEnded(k.sign, now)
	penalty := k.sign.Outcome == site.Refused && k.since.Sub(s.history.toldToWait) < time.Minute
	if after > 0 && (unlucky || penalty) {
		return max(after, time.Minute)
	}
	return after
}

// NextStep says which control request q needs next.
func (s *Site) NextStep(q *Inquiry, now time.Time) Step {
	step := q.step
	if step.Kind != Test {
		return step
	}
	if s == nil || s.exits[q.Exit.ID] == nil || s.exits[q.Exit.ID].inquiry != q {
		return Step{}
	}
	if x, g := s.records(q.Exit); x.phase == paused {
		step.At = s.resume(x, g, q.Exit, now)
		step.Elsewhere = step.Elsewhere && !s.history.servedBetween(x.streak.since, now)
	}
	return step
}
