package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Each gateway sees only its part of a crawl. While a site rejects any of them, they tell each
// other which exits it has served or banned, and what its rejections have turned out to mean. They
// exchange nothing about a healthy site.

const (
	// eventTime is for how long an event is reported, so that every other gateway finds it in one
	// of its responses.
	eventTime = 2 * time.Second
	// peerLag is how far the time of another gateway's event may be off.
	peerLag = time.Second
	// sharingTime is for how long after a rejection the events of its site are reported.
	sharingTime = model.LongestPause
)

// sharedFacts names the facts that gateways exchange. A fact does nothing at a gateway that never
// meets its kind of rejection, so a crawl of other paths is not paced because of it.
var sharedFacts = map[fact]string{
	meansLimit:      "limit",
	endsByItself:    "ends_by_itself",
	statesTrueEnds:  "true_ends",
	limitsMostExits: "limits_most_exits",
	meansChance:     "chance",
	meansBadURL:     "bad_url",
}

// sharing is what a gateway has to tell the others about one site.
type sharing struct {
	// rejected is when the site last rejected this gateway.
	rejected time.Time
	// asked is when another gateway last said that the site rejects it.
	asked time.Time
	// learned has when this gateway last found each fact by itself.
	learned map[factKey]time.Time
}

// exitEvents has when this gateway last had each kind of gatewayapi.ExitEvent at one exit.
type exitEvents struct {
	page      time.Time
	rejection time.Time
	ban       time.Time
	trial     time.Time
}

// sharingOf begins to share the events of s, unless that has begun already.
func (t *Table) sharingOf(s *Site) *sharing {
	if t.sharing[s] == nil {
		t.sharing[s] = &sharing{learned: map[factKey]time.Time{}}
	}
	return t.sharing[s]
}

// SetPeers says whether there are other gateways. Until it is called, the table assumes that there are.
func (t *Table) SetPeers(hasPeers bool) {
	t.isAlone = !hasPeers
	if t.isAlone {
		clear(t.sharing)
	}
}

func (t *Table) shareRejection(s *Site, now time.Time) {
	if !t.isAlone {
		t.sharingOf(s).rejected = now
	}
}

func (t *Table) shareFact(s *Site, key factKey, now time.Time) {
	// The ID of a set of expected texts differs between processes.
	if !t.isAlone && sharedFacts[key.fact] != "" && key.sign.Lacks == 0 {
		t.sharingOf(s).learned[key] = now
	}
}

// ReportToPeers adds what the other gateways should know to r. shared is as in Report.
func (t *Table) ReportToPeers(r *gatewayapi.Report, shared bool, now time.Time) {
	var sites, events fair.Counts
	for s, state := range t.sharing {
		facts := state.newFacts(s, now)
		hasNews := len(facts) > 0 || now.Sub(state.rejected) < eventTime
		if hasNews && sites.Take(s.principal, gatewayapi.MaxRejectingSites, shared) {
			r.Rejecting = append(r.Rejecting, gatewayapi.RejectingSite{
				Namespace: s.key.Namespace, Site: s.key.Site, Principal: s.principal, Facts: facts,
			})
		}

		for _, e := range recentEvents(s, now) {
			if events.Take(s.principal, gatewayapi.MaxExitEvents, shared) {
				r.ExitEvents = append(r.ExitEvents, e)
			}
		}

		if !hasNews && now.Sub(policy.Later(state.rejected, state.asked)) > sharingTime {
			delete(t.sharing, s)
		}
	}
}

// newFacts returns the facts about s that were just learned and still hold.
func (state *sharing) newFacts(s *Site, now time.Time) (facts []gatewayapi.SiteFact) {
	for key, at := range state.learned {
		isForPrincipal := key.principal == "" || key.principal == s.principal
		if now.Sub(at) < eventTime && s.facts[key].After(now) && isForPrincipal &&
			len(facts) < gatewayapi.MaxSiteFacts {
			facts = append(facts, gatewayapi.SiteFact{Sign: key.sign, Meaning: sharedFacts[key.fact]})
		}
	}
	return facts
}

// recentEvents returns what has just happened to the exits of s, except for a vendor's IDs.
func recentEvents(s *Site, now time.Time) (events []gatewayapi.ExitEvent) {
	since := now.Add(-eventTime - s.history.slowest)
	if s.seen.Before(since) {
		return nil
	}

	add := func(x *exit, kind gatewayapi.ExitEventKind, at time.Time) {
		if at.After(since) && !x.Rotating {
			events = append(events, gatewayapi.ExitEvent{
				Namespace: s.key.Namespace, Site: s.key.Site, Exit: x.ID, Group: x.Group, Principal: s.principal,
				Kind: kind, Age: gatewayapi.MillisOf(now.Sub(at)),
			})
		}
	}
	for _, x := range s.exits {
		add(x, gatewayapi.ExitServed, x.events.page)
		add(x, gatewayapi.ExitRejected, x.events.rejection)
		add(x, gatewayapi.ExitBanned, x.events.ban)
		add(x, gatewayapi.ExitTried, x.events.trial)
	}
	return events
}

// takeSharedFacts follows the report of a gateway that the site has rejected.
func (o *observation) takeSharedFacts(e SharedFacts) {
	s := o.site
	if s.table.sharing[s] == nil && !s.table.isAlone {
		// A request may be waiting at that gateway to learn whether the site serves anybody.
		o.emit(TellPeers{})
	}
	s.table.sharingOf(s).asked = o.now
	if e.Principal != s.principal {
		return // The shared facts may hold only for the credentials of the other gateway's principal.
	}

	for _, told := range e.Facts {
		for f, meaning := range sharedFacts {
			if meaning == told.Meaning {
				s.facts[o.keyOf(f, told.Sign)] = o.now.Add(f.lifetime())
			}
		}
	}
}

// takeSharedEvent applies what another gateway has found out about an exit.
func (o *observation) takeSharedEvent(e SharedEvent) {
	x := o.site.exits[e.ID]
	switch e.Kind {
	case gatewayapi.ExitBanned:
		// Otherwise this gateway would wait until it may replace an exit itself, to see whether a
		// new address helps. A single rejection may have had another cause than the ban.
		if x != nil && (x.rejectionRun.pauses > 0 || x.rejectionRun.confirmed) {
			o.learnOfBan(o.group(x.Group), x.rejectionRun.sign)
		}
	case gatewayapi.ExitRejected:
		// Other principals do not keep to this principal's pauses, so the exit would never count as
		// having had a quiet time.
		if x != nil && e.Principal == o.site.principal {
			x.noteRejectionElsewhere(e.At)
		}
	case gatewayapi.ExitTried:
		if x != nil && x.phase == paused && e.Principal == o.site.principal {
			o.takeSharedTrial(x, e)
		}
	case gatewayapi.ExitServed:
		// This sets no time, because rates are measured from the gateway's own pages.
		o.site.history.servedElsewhere = true
		if x == nil {
			x = o.exit(Exit{ID: e.ID, Group: e.Group})
		}
		if x.phase == banned {
			return
		}
		o.restartRejectionRun(x, e.At)
		if e.Principal == o.site.principal {
			o.acceptSharedPage(x, e)
		}
	}
}

// takeSharedTrial keeps this gateway from also asking to replace an exit as a trial of a new
// address. It also keeps sessions from moving to x if the operator declines.
func (o *observation) takeSharedTrial(x *exit, e SharedEvent) {
	o.noteTrial(Exit{Group: e.Group}, x.rejectionRun.sign)
	x.shared = e.At.Add(model.QuietPause)
	x.sharedFor = e.Principal
	x.sharedRefusal = x.rejectionRun.sign.Outcome == site.Refused
}

// restartRejectionRun keeps the time before another gateway's page from counting towards a ban of x.
func (o *observation) restartRejectionRun(x *exit, served time.Time) {
	run := &x.rejectionRun
	// The age of the event leaves out its way through the network, and a request that was under way
	// can overtake the first rejection.
	lasted := served.Sub(run.since)
	if x.phase <= working || lasted <= peerLag {
		return
	}

	if lasted >= o.site.lastingAfter(run, o.now) { // Waiting has helped after all.
		o.site.facts.forget(bansByAddress, run.sign)
	}
	run.restart(served)
}

// acceptSharedPage is observation.accept for a page that another gateway has got. The page ends a
// pause only if it was requested after the pause, and this gateway has not tested the exit since.
// So a gateway whose own URLs keep being rejected still backs off.
func (o *observation) acceptSharedPage(x *exit, e SharedEvent) {
	h, g := &o.site.history, o.group(e.Group)
	x.noteServed(false)

	switch lasted := e.At.Sub(h.suspectedOutage.since); {
	case h.suspectedOutage.since.IsZero(), lasted <= model.ShortestPause:
	case lasted < model.OutageTime:
		// A gateway that gets few requests would otherwise take the time between two of them for an
		// outage.
		h.suspectedOutage = suspectedOutage{}
	case !h.first.IsZero():
		// Only the gateway's own page ends an outage. A rejection run that ended before it would
		// pass for a limit.
		return
	}

	switch run := &x.rejectionRun; {
	case x.phase == working, x.check != nil:
	case run.elsewhere && !x.shared.After(o.now) && !e.At.Before(run.since):
		o.move(x, exitEvent{kind: cleared, sent: e.At, now: o.now})
	case e.At.After(run.last):
		o.move(x, exitEvent{kind: requestServed, sent: e.At, now: o.now})
	}

	if !e.At.After(g.served) {
		return
	}
	g.served = e.At
	g.refusals = 0
	if e.At.After(g.since) {
		o.moveGroup(Exit{Group: e.Group}, memberServed)
	}
}
