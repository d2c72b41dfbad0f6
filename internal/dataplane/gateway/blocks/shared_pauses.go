package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// One gateway tests a paused exit, and the others leave it alone. So that all of them count the same rejection run, it tells them when that began.

// isWorthSharing reports whether other gateways should leave x alone, which is paused in s.
func isWorthSharing(s *Site, x *exit, now time.Time) bool {
	switch k := &x.rejectionRun; {
	case !outOfUse(s, x, now), x.shared.After(now):
		return false
	case model.CannotConnect(k.sign):
		// Such a test does no harm, and each gateway needs its own to tell a firewall from an outage.
		return false
	case k.unexplained && !k.namesEnd() && k.sign.Outcome == site.Limited:
		// This gateway may hold only URLs that never work, and only the requests of the others can show that.
		return false
	}
	// A short pause would be over before another gateway has learned of it.
	return x.longPause()
}

func pauseOf(s *Site, x *exit, now time.Time) gatewayapi.Pause {
	return gatewayapi.Pause{
		Namespace: s.key.Namespace, Site: s.key.Site, Exit: x.ID, Principal: x.rejectedFor,
		RejectedFor: gatewayapi.MillisOf(now.Sub(x.rejectionRun.since)), Refused: x.rejectionRun.isLastingRefusal(), Sign: x.rejectionRun.sign, EndsPassed: x.rejectionRun.endsPassed,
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
	if !e.Until.After(o.now) {
		return
	}
	told := exitEvent{kind: testedElsewhere, sign: e.Sign, sent: o.now.Add(-e.RejectedFor), now: o.now, endsPassed: e.EndsPassed}
	// This gateway goes on with the rejection run if the other one runs out of requests, unless its own pages show that the exit works for it.
	isSameCrawl := e.Principal == o.site.principal && !x.meter.latest.After(told.sent.Add(peerLag))
	joinsRun := x.phase <= suspected && e.Sign.Outcome != site.Normal && isSameCrawl
	if x.phase == paused || joinsRun { // only the other gateway knows when the pause ends, and whether the exit has worked meanwhile
		x.apply(told)
	}
	if !joinsRun || !x.served {
		return
	}
	o.site.notePause(e.Sign, o.now)
	if x.GroupSize > smallGroup {
		o.moveGroup(x.Exit, memberPaused)
	}
}

// onlyPausedFor returns Availability.OnlyFor.
func (x *exit) onlyPausedFor(now time.Time) string {
	if x.phase != paused && x.shared.After(now) {
		return x.sharedFor
	}
	return ""
}
