package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// fewestToBeMost is how many exits must be paused to count as most of their group. One or two are
// often paused by chance.
const fewestToBeMost = 3

// moment is a Site at the time of one event.
type moment struct {
	site *Site
	now  time.Time
}

func (m moment) knows(f fact, sign site.Sign) bool {
	return m.site.facts[m.keyOf(f, sign)].After(m.now)
}

func (m moment) learn(f fact, sign site.Sign) {
	key := m.keyOf(f, sign)
	m.traceFact(key)
	m.site.facts[key] = m.now.Add(f.lifetime())
	m.site.table.shareFact(m.site, key, m.now)

	// A quota shows in its rejections and in its last page, which must not be blamed on a login then.
	if f == meansLimit && sign.Quota && sign != site.UsedUpQuota {
		m.learn(f, site.UsedUpQuota)
	}
}

// keyOf keeps a fact about URLs to the principal of the event, because other principals ask for other
// URLs.
func (m moment) keyOf(f fact, sign site.Sign) factKey {
	key := factKey{fact: f, sign: sign}
	if f == meansBadURL {
		key.principal = m.site.principal
	}
	return key
}

// observation applies one event to a Site, and collects the effects.
type observation struct {
	moment
	effects []Effect
}

func (o *observation) emit(e Effect) { o.effects = append(o.effects, e) }

// take passes an event to its handler.
func (o *observation) take(event Event) {
	s := o.site
	switch e := event.(type) {
	case Sending:
		o.sending(e)
	case TrialOver:
		o.endTrial(o.exit(e.Exit))
	case ServedElsewhere:
		o.servedElsewhere(e)
	case GaveUp:
		o.gaveUp(e.Rejections)
		if e.ClientLeft {
			o.abandoned(e.Rejections)
		}
	case Silence:
		check := newCheck(whySilent, e.Exit, e.Origin, s.controls.Find(e.Origin, e.Exit, o.now))
		check.silentSince = e.Sent
		o.emit(SendControls{check})
	case ControlResult:
		o.controlled(&e)
	case TestSkipped:
		o.skipTest(e)
	case Prohibition:
		o.moveGroup(Exit{Group: e.Group}, prohibited)
		o.emit(Wake{})
	case ToldToWait:
		o.toldToWait(e)
	case Unwelcome:
		o.note(gatewayapi.RejectsClient, e.Sign)
	case Exclusion:
		if x := s.exits[e.ID]; x != nil {
			x.excludeUntil(e.Until)
		}
	case SharedPause:
		o.takeSharedPause(e)
	case SharedEvent:
		o.takeSharedEvent(e)
	case SharedFacts:
		o.takeSharedFacts(e)
	case Unban:
		o.unban(e)
	case Rotation:
		if x := s.exits[e.ID]; x != nil {
			x.forget()
			delete(s.paused, e.ID)
		}
	case Disposal:
		delete(s.exits, e.ID)
		delete(s.paused, e.ID)
	}
}

// exit returns the record of e, and adds it if it is new.
func (o *observation) exit(e Exit) *exit {
	x := o.site.exits[e.ID]
	if x == nil {
		x = &exit{}
		o.site.exits[e.ID] = x
	}

	x.Exit = e
	x.seen = o.now
	return x
}

// group returns the record of the named group, and adds it if it is new.
func (o *observation) group(name string) *group {
	g := o.site.groups[name]
	if g == nil {
		g = &group{name: name, quarantined: map[string]struct{}{}}
		o.site.groups[name] = g
	}

	g.seen = o.now
	return g
}

// moveGroup passes an event to the circuit breaker of the group of e.
func (o *observation) moveGroup(e Exit, event groupEvent) {
	g := o.group(e.Group)
	before := g.phase
	g.breaker = g.next(event, g.quarantineLimit(e), o.now)
	if g.phase == before {
		return
	}

	o.traceGroup(g)
	switch g.phase {
	case open:
	case blocked:
		o.site.table.blocked[g] = o.site
	case closed:
		delete(o.site.table.blocked, g)
		o.emit(Wake{})
	}
}

// sending notes that a request is testing whether the site accepts an exit or its group again, so
// that other requests wait for its result.
func (o *observation) sending(e Sending) {
	x, g, h := o.exit(e.Exit), o.group(e.Exit.Group), &o.site.history
	h.suspectedOutage.tests.count(o.now)
	g.tested = o.now
	if g.phase == blocked && x.check == nil {
		o.beginTrial(x, g, e.MayBuy)
		return
	}

	if x.phase == paused && x.until.After(o.now) { // The request tests whether an end that the site has stated is true.
		x.endPauseEarly(o.now)
		h.nextEndTest = o.now.Add(model.LongestPause)
	}

	// After a first pause on suspicion, the exit most likely works, and other requests need not
	// wait for the request that tests it. That does not hold if most of its group is paused too,
	// because all waiting requests would then be rejected at each exit in turn. The count includes
	// the paused exits of other groups. If it is too high, requests only wait for one test.
	mostArePaused := len(o.site.paused) >= fewestToBeMost && 2*len(o.site.paused) > x.GroupSize
	run := &x.rejectionRun
	mayFail := run.pauses > 1 || run.confirmed || run.sign.HasRetryAfter || mostArePaused
	if x.phase == paused && mayFail {
		x.tested = o.now.Add(model.TestTime + h.slowest)
	}

	// An exit that has never worked shows little about the members that have.
	standsForGroup := x.served || x.Rotating || !g.hasWorked()
	if g.phase == open && standsForGroup {
		o.moveGroup(e.Exit, testSent)
	}
}

// beginTrial is called before a trial request goes through x, whose group g is blocked. mayBuy says
// that a ban could bring a new address, and that the request has no other group left.
func (o *observation) beginTrial(x *exit, g *group, mayBuy bool) {
	x.role = g.roleFor(x.Exit, x, o.now)
	x.admitTrial()
	if x.role != timedTrial {
		return
	}

	o.moveGroup(x.Exit, trialBegun)
	if mayBuy {
		x.role = buyingTrial
	}
}

// endTrial follows a try through a blocked group, unless a control request goes on to test the group.
func (o *observation) endTrial(x *exit) {
	if x.phase == confirming {
		return
	}

	if x.role >= timedTrial {
		o.moveGroup(x.Exit, trialEnded)
	}
	x.role = noRole
	o.emit(Wake{})
}

func (o *observation) unban(e Unban) {
	s := o.site
	if len(e.Exits) == 0 {
		return
	}

	clear(s.facts)
	s.logins = logins.Table{}
	if e.NamesSite && !s.Overview().DownSince.IsZero() {
		s.history.suspectedOutage.isReleased = true
	}

	for id, x := range s.exits {
		if e.Exits[id] && x.phase != confirming {
			x.forget()
			x.meter = exitMeter{}
			delete(s.paused, id)
		}
	}
	for name, g := range s.groups {
		if e.Groups[name] {
			o.moveGroup(Exit{Group: name}, memberServed)
			g.forget()
		}
	}
}
