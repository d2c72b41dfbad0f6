package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// One gateway tests a paused exit, and the other gateways leave the exit alone. So that all of them
// count the same rejection run, the testing gateway tells them when the run began.

// isWorthSharing reports whether other gateways should leave the paused exit x alone.
func (m moment) isWorthSharing(x *exit) bool {
	switch run := &x.rejectionRun; {
	case !m.isOutOfUse(x), x.shared.After(m.now):
		return false
	case model.CannotConnect(run.sign):
		// A request that cannot connect does no harm as a test of the exit, and each gateway needs
		// its own to tell a firewall from an outage.
		return false
	case run.unexplained && !run.statesEnd() && run.sign.Outcome == site.Limited:
		// This gateway may hold only URLs that never work, and only the requests of the other
		// gateways can show that.
		return false
	}

	// A short pause would be over before another gateway has learned of it.
	return x.hasLongPause()
}

// pauseOf describes the pause of x for a report.
func (m moment) pauseOf(x *exit) gatewayapi.Pause {
	run := &x.rejectionRun
	return gatewayapi.Pause{
		Namespace: m.site.key.Namespace, Site: m.site.key.Site, Exit: x.ID, Principal: x.rejectedFor,
		RejectedFor: gatewayapi.MillisOf(m.now.Sub(run.since)),
		Refused:     run.isLastingRefusal(),
		Sign:        run.sign,
		EndsPassed:  run.endsPassed,
	}
}

// takeSharedPause leaves an exit to the gateway that tests it.
func (o *observation) takeSharedPause(e SharedPause) {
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

	// This gateway goes on with the rejection run if the other gateway runs out of requests, unless its
	// own pages show that the exit works for it.
	began := o.now.Add(-e.RejectedFor)
	isSameCrawl := e.Principal == o.site.principal && !x.meter.latest.After(began.Add(peerLag))
	joinsRun := x.phase <= suspected && e.Sign.Outcome != site.Normal && isSameCrawl
	if x.phase == paused || joinsRun {
		// Only the other gateway knows when the pause ends, and whether the exit has worked meanwhile.
		x.joinSharedPause(e, o.now)
	}
	if !joinsRun || !x.served {
		return
	}

	o.site.notePause(e.Sign, o.now)
	if x.GroupSize > smallGroup {
		o.moveGroup(x.Exit, memberPaused)
	}
}

// onlyPausedFor returns the principal for which another gateway has paused x, unless this gateway
// has paused x too. Otherwise it returns "".
func (x *exit) onlyPausedFor(now time.Time) string {
	if x.phase != paused && x.shared.After(now) {
		return x.sharedFor
	}
	return ""
}
