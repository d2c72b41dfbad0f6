package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/scopes"
)

// Exit is a proxy as it matters here.
type Exit struct {
	// ID differs between two instances under one Name. For an ID of a rotating vendor, Vendor is that of its proxy.
	ID, Name, Vendor string
	Group            string
	// GroupSize counts the available members of the group, and Joined is when this one became available.
	GroupSize int
	Joined    time.Time
	// Rotating says that the group has any number of exits like this one, which is dropped once it is refused. GroupSize and Joined are unset then.
	Rotating bool
	// Replaceable says that a ban could bring a new address.
	Replaceable bool
	// Flaky says that connections through the group often fail by chance. It is set only in a ControlResult.
	Flaky bool
}

// Site is what is known about the exits of one namespace for one site. Observe, Judge, Separate and Logins.Admit change it. A nil *Site
// knows nothing, and ignores events.
type Site struct {
	table *Table
	key   Key
	// seen, Host and principal are those of the last request.
	seen            time.Time
	Host, principal string
	// NeedsNoExit says that a new exit would get no page, because the crawl has left the site, or because the section may be forbidden to
	// everybody. The caller of Observe keeps it current.
	NeedsNoExit bool
	// Scope says which requests the record is for. It is zero for a whole site, with which its Scopes are kept, and for a platform.
	Scope  scopes.Scope
	Scopes scopes.Tracker

	exits  map[string]*exit
	groups map[string]*group
	// paused has the exits in that phase, by ID.
	paused map[string]*exit

	facts   facts
	history history
	rates   rates
	// controls are shared with the site's sections.
	controls       *controlBook
	Logins         Logins
	notes          notes
	countersBySign countersBySign
	// guardsStatic says that the site refuses even static files to an exit that it bans, so that they show that an exit works.
	guardsStatic bool
	doubted      doubtedRequests
	badURLs      badURLs
	refused      refusedURLs
	heads        failingHeads
}

// exit is the record of one exit at one site.
type exit struct {
	exitState
	Exit
	seen time.Time
	// tested is until when a request tests the exit, and shared until when another gateway has it paused.
	tested, shared time.Time
	// rejectedFor is the principal of the last request that was rejected, and sharedFor that of the other gateway's pause.
	rejectedFor, sharedFor string
	// sharedRefusal says that the other gateway has found a lasting refusal.
	sharedRefusal bool
	events        exitEvents
	// excused is when the proxy was last found to fail its probes.
	excused time.Time
	// guestQuotaEnds is until when the site limits the controls through the exit, although it serves the clients' logins.
	guestQuotaEnds time.Time
	// role is that of the try that the exit has under way in a blocked group.
	role  role
	meter exitMeter
	// ends is nil unless learning is off.
	ends statedEnds
}

func (x *exit) hasWorked(guardsStatic bool) bool {
	if guardsStatic && x.served {
		return true
	}
	return x.servedPage
}

// Observe takes an event, and returns what must be done because of it.
func (s *Site) Observe(event Event, now time.Time) []Effect {
	if s == nil {
		return nil
	}
	o := s.observation(now)
	o.take(event)
	return o.effects
}

// ObserveServed is Observe for a normal response. It is apart because an Event is allocated, and most requests have no other event.
func (s *Site) ObserveServed(e *Served, now time.Time) []Effect {
	o := s.observation(now)
	o.served(e)
	return o.effects
}

// Judge is Observe for a rejection. The verdict of its case is Undecided while a control request is under way. s must not be nil.
func (s *Site) Judge(r Rejection, now time.Time) (*RejectedTry, []Effect) {
	c, o := &RejectedTry{Rejection: r}, s.observation(now)
	o.rejected(c)
	return c, o.effects
}

func (s *Site) observation(now time.Time) observation {
	return observation{moment: moment{s, now}}
}

// Overview is what a request needs to know about its site.
type Overview struct {
	// Reached says that the site has given a normal response.
	Reached bool
	// DownSince is since when every try has failed or found the site unreachable, also through the exit that worked last. It is usually zero.
	DownSince time.Time
}

// Overview returns that of s.
func (s *Site) Overview() Overview {
	if s == nil {
		return Overview{}
	}
	h := &s.history
	o := Overview{Reached: h.hasServed()}
	looksDown := h.suspectedOutage.paused.Outcome == site.Failed || h.suspectedOutage.paused.Outcome == site.Unreachable
	if looksDown && !s.lastExitWorks() {
		o.DownSince = h.suspectedOutage.since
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

// NextStep says which control request q needs next.
func (s *Site) NextStep(q *Check, now time.Time) Step {
	step := q.step
	if s != nil && s.exits[q.Exit.ID] != nil && q.sign(s.exits[q.Exit.ID]).NeedsGET {
		step.Full = true
	}
	if step.Kind != Test {
		return step
	}
	if s == nil || s.exits[q.Exit.ID] == nil || s.exits[q.Exit.ID].check != q {
		return Step{}
	}
	if x, g := s.records(q.Exit); x.phase == paused {
		step.At = s.resume(x, g, q.Exit, now)
		step.Elsewhere = step.Elsewhere && !s.history.servedBetween(x.rejectionRun.since, now)
	}
	return step
}
