package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Each gateway sees only its part of an exit's requests. So that all of them count the same streak, they tell each other since when an exit
// has been rejected, when it was last served, and when it was banned.

// eventTime is for how long an event is reported, so that every other gateway finds it in one of its responses.
const eventTime = 2 * time.Second

// isWorthSharing reports whether other gateways should leave x alone, which is paused in s.
func isWorthSharing(s *Site, x *exit, now time.Time) bool {
	switch k := &x.streak; {
	case !outOfUse(s, x, now), x.shared.After(now):
		return false
	case cannotConnect(k.sign):
		// Such a test does no harm, and each gateway needs its own to tell a firewall from an outage.
		return false
	case k.unexplained && !k.confirmed && !k.namesEnd():
		// This gateway may hold only URLs that never work, and only the requests of the others can show that.
		return false
	}
	// A short pause would be over before another gateway has learned of it.
	return x.longPause()
}

func pauseOf(s *Site, x *exit, now time.Time) gatewayapi.Pause {
	return gatewayapi.Pause{
		Namespace: s.key.Namespace, Site: s.key.Site, Exit: x.ID, Principal: x.rejectedFor,
		RejectedFor: gatewayapi.MillisOf(now.Sub(x.streak.since)), Refused: x.streak.isLastingRefusal(),
	}
}

// ReportExitEvents adds the latest events at the sites that reject requests to r. shared is as in Report.
func (t *Table) ReportExitEvents(r *gatewayapi.Report, shared bool, now time.Time) {
	var reported fair.Counts
	for s := range t.troubled {
		since := now.Add(-eventTime - s.history.slowest)
		if s.seen.Before(since) {
			continue
		}
		for id, x := range s.exits {
			kind, at := gatewayapi.ExitServed, x.meter.latest
			if x.provenBan.After(at) {
				kind, at = gatewayapi.ExitBanned, x.provenBan
			}
			if at.After(since) && !x.Disposable && reported.Take(s.principal, gatewayapi.MaxExitEvents, shared) {
				r.ExitEvents = append(r.ExitEvents, gatewayapi.ExitEvent{
					Namespace: s.key.Namespace, Site: s.key.Site, Exit: id, Kind: kind, Age: gatewayapi.MillisOf(now.Sub(at)),
				})
			}
		}
	}
}

func (o *observation) share(e SharedPause) {
	x := o.site.exits[e.ID]
	if x == nil {
		x = o.exit(Exit{ID: e.ID})
	}
	x.shared = e.Until
	x.sharedFor = e.Principal
	x.sharedRefusal = e.Refused
	if e.Until.After(o.now) && x.phase == paused { // only the other gateway knows when the pause ends, and whether the exit has worked meanwhile
		x.check = nil
		x.reschedule(exitEvent{kind: testedElsewhere, sent: o.now.Add(-e.RejectedFor), now: o.now})
	}
}

// onlyPausedFor returns Standing.OnlyFor.
func (x *exit) onlyPausedFor(now time.Time) string {
	if x.phase != paused && x.shared.After(now) {
		return x.sharedFor
	}
	return ""
}

// takeSharedEvent applies what another gateway has found out about an exit.
func takeSharedEvent(o *observation, e SharedEvent) {
	x := o.site.exits[e.ID]
	if e.Kind == gatewayapi.ExitServed {
		noteServedElsewhere(o.site, x)
	}
	if x == nil || x.phase <= working {
		return
	}
	switch k := &x.streak; e.Kind {
	case gatewayapi.ExitBanned:
		// Otherwise this gateway would wait for a trial of its own. A single rejection may have had another cause than the ban.
		if k.pauses > 0 || k.confirmed {
			o.learnOfBan(o.group(x.Group), k.sign)
		}
	case gatewayapi.ExitServed:
		// The age of the event leaves out its way through the network, and a request that was under way can overtake the first rejection.
		lasted := e.At.Sub(k.since)
		if lasted <= pauses[1] || x.phase == banned {
			return
		}
		if lasted >= o.site.lastingAfter(k, o.now) { // waiting has helped after all
			o.site.facts.forget(addressIsKey, k.sign)
		}
		x.reschedule(exitEvent{kind: outageEnded, now: e.At})
	}
}

// noteServedElsewhere keeps a gateway that has met only rejections from taking the site, or the group of x, for hopeless. x can be nil.
// It sets no time, because rates are measured from the gateway's own pages.
func noteServedElsewhere(s *Site, x *exit) {
	s.history.servedElsewhere = true
	if x != nil && s.groups[x.Group] != nil {
		s.groups[x.Group].servedElsewhere = true
	}
}
