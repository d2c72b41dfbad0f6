package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/findings"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// Site is what is known about the exits of one namespace for one site. Observe, Judge, Separate and
// AdmitLogin change it. A nil *Site knows nothing, and ignores events.
type Site struct {
	table *Table
	key   Key

	// seen is when the site last had a request.
	seen time.Time
	// Host is the host of the site's last request.
	Host string
	// principal is the principal of the site's last request.
	principal string

	// NeedsNoExit says that a new exit would get no page, because the crawl has left the site, or
	// because the section may be forbidden to everybody. The caller of Observe keeps it current.
	NeedsNoExit bool
	// Scope says which requests the record is for. It is zero for a whole site, and for a hosting
	// platform whose hosts share one limit.
	Scope scopes.Scope
	// Scopes finds the sections and owners that have their own limit. Only a whole site uses it.
	Scopes scopes.Tracker

	// exits has the record of each exit, by ID.
	exits map[string]*exit
	// groups has the record of each group, by name.
	groups map[string]*group
	// paused has the exits that are paused or being tested after a pause, by ID.
	paused map[string]*exit

	facts          facts
	history        history
	rates          rates
	countersBySign countersBySign
	// guardsStatic says that the site refuses even static files to an exit that it bans. Such a file
	// then shows that an exit works.
	guardsStatic bool

	// controls has the URLs for control requests, and is shared with the site's scopes.
	controls *controls.Book
	logins   logins.Table
	urls     urls.Memory
	findings findings.Log
}

// exit is the record of one exit at one site.
type exit struct {
	exitState
	Exit
	// seen is the time of the exit's last event.
	seen time.Time
	// tested is until when other requests wait for the request that tests whether the paused exit
	// works again.
	tested time.Time
	// rejectedFor is the principal of the last request that was rejected.
	rejectedFor string

	// shared is until when another gateway has the exit paused.
	shared time.Time
	// sharedFor is the principal whose request has caused another gateway to pause the exit.
	sharedFor string
	// sharedRefusal says that the other gateway has found a lasting refusal.
	sharedRefusal bool
	// events has what this gateway can tell the others.
	events exitEvents

	// excused is when the proxy was last found to fail its probes.
	excused time.Time
	// guestQuotaEnds is until when the site limits the control requests through the exit, although it
	// serves the clients' logins.
	guestQuotaEnds time.Time
	// role says why the exit has a try under way although its group is blocked.
	role  role
	meter exitMeter
	// ends has the times until which the site has told each principal not to use the exit.
	ends statedEnds
}

// hasWorked reports whether x has had a response that a banned address would not get. guardsStatic is
// as in Site.
func (x *exit) hasWorked(guardsStatic bool) bool { return x.servedPage || guardsStatic && x.served }

// forget drops all that is held against x. It keeps what x has been served, and its meter.
func (x *exit) forget() {
	*x = exit{exitState: x.afresh(untried), Exit: x.Exit, seen: x.seen, meter: x.meter}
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

// ObserveServed is Observe for a normal response. It is a separate method because an Event is
// allocated, and most requests have no other event.
func (s *Site) ObserveServed(e *Served, now time.Time) []Effect {
	o := s.observation(now)
	o.served(e)
	return o.effects
}

// Judge is Observe for a rejection. The verdict of the result is Undecided while a control request is
// under way. s must not be nil.
func (s *Site) Judge(r Rejection, now time.Time) (*RejectedTry, []Effect) {
	try, o := &RejectedTry{Rejection: r}, s.observation(now)
	o.rejected(try)
	return try, o.effects
}

func (s *Site) observation(now time.Time) observation {
	return observation{moment: moment{s, now}}
}

// Overview is what a request needs to know about its site.
type Overview struct {
	// Reached says that the site has given a normal response.
	Reached bool
	// DownSince is since when every try has failed or found the site unreachable, even through the
	// exit that worked last. It is usually zero.
	DownSince time.Time
	// IsReleased says that a user wants no request to wait for the end of that outage.
	IsReleased bool
}

// Overview returns the overview of s.
func (s *Site) Overview() Overview {
	if s == nil {
		return Overview{}
	}

	o := Overview{Reached: s.history.hasServed()}
	if outage := &s.history.suspectedOutage; outage.looksDown() && !s.lastExitWorks() {
		o.DownSince = outage.since
		o.IsReleased = outage.isReleased
	}
	return o
}

// lastExitWorks reports whether the exit that got the site's last page has not been rejected since.
func (s *Site) lastExitWorks() bool {
	last := s.exits[s.history.lastExit]
	return last != nil && last.phase == working
}

// LimitsWith reports whether the site is known to show a rate limit by that kind of rejection.
func (s *Site) LimitsWith(sign site.Sign, now time.Time) bool {
	return s != nil && s.facts.hold(meansLimit, sign, now)
}

// HitsWorkingURLs reports whether that kind of rejection has lately meant a limit or chance.
func (s *Site) HitsWorkingURLs(sign site.Sign, now time.Time) bool {
	return s.LimitsWith(sign, now) || s != nil && s.facts.hold(meansChance, sign, now)
}

// MayBlameURL reports whether other URLs of the principal have kept getting the kind of rejection that
// r has got, through exits that work.
func (s *Site) MayBlameURL(r *RejectedTry, now time.Time) bool {
	return s != nil && s.facts[factKey{meansBadURL, r.Sign, r.Origin.Principal}].After(now)
}

// NextStep says which control request the check needs next.
func (s *Site) NextStep(check *Check, now time.Time) Step {
	step := check.step
	if s != nil && s.exits[check.Exit.ID] != nil && check.sign(s.exits[check.Exit.ID]).NeedsGET {
		step.Full = true
	}
	if s != nil && s.history.suspectedOutage.tests.haveBegun() { // A HEAD would fail, and be followed by a GET.
		step.Full = true
	}
	if step.Kind != Test {
		return step
	}

	if s == nil || s.exits[check.Exit.ID] == nil || s.exits[check.Exit.ID].check != check {
		return Step{}
	}
	if x, g := s.records(check.Exit); x.phase == paused {
		step.At = s.resume(x, g, check.Exit, now)
		step.Elsewhere = step.Elsewhere && !s.history.servedBetween(x.rejectionRun.since, now)
	}
	return step
}
