package blocks

import (
	"time"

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

// Site is what is known about the exits of one namespace for one site. Only Observe and Logins change it. A nil *Site knows nothing,
// and supports the other methods.
type Site struct {
	table *Table
	key   Key
	// seen, host and principal are those of the last request.
	seen            time.Time
	host, principal string

	exits  map[string]*exit
	groups map[string]*group
	// paused has the exits in that phase, by ID.
	paused map[string]*exit

	facts    facts
	history  history
	rates    rates
	controls controlBook
	logins   Logins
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
	o := observe(moment{s, now})
	o.take(event)
	return o.effects
}

// Logins returns the limits that the site puts on cookies and authorization.
func (s *Site) Logins() *Logins { return &s.logins }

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
