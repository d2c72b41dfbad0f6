package blocks

import (
	"math"
	"math/bits"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// Without a control page, a run of dead signed links looks like a block of every exit. No exit is blamed
// for it, because each dead link would then wait for minutes to test a paused exit. The requests find the
// cause themselves: a block ends if they wait, and a ban ends if they go through another exit or a new one.

const (
	// shortBlock outlasts a block of half a minute. Dead links delay their crawl by as much.
	shortBlock = 32 * time.Second
	// elsewhereTime is how much longer links wait, so that one of them can try other exits first.
	elsewhereTime = 3 * time.Second
	// timePerLink spaces out the links that are given up after that. A longer block loses one link in
	// this time, and each further dead link delays its crawl by as much.
	timePerLink = 1500 * time.Millisecond
	// mostLapsedInARow is how many links of one album can be expected to lapse together.
	mostLapsedInARow = 200
	// linksInAMinute is how many links are given up in the first minute, whatever their kind.
	linksInAMinute = int(time.Minute / timePerLink)
)

// mostDeadInARow returns how many links of that kind can be expected to be dead in a row. A block is the
// likelier cause of a longer run.
func mostDeadInARow(link ownership.Link) int {
	if link == ownership.Lasting { // It can only be missing or revoked.
		return model.MostMissingInARow
	}
	return mostLapsedInARow
}

// planLink returns the tests that the request of r gets if its refusal stays unexplained. They follow
// from the place of its first refusal in the run of refusals.
func (m moment) planLink(r *RejectedTry) (tests rules.LinkTests) {
	if r.Link == ownership.Unsigned || !model.IsPlain403(r.Sign) {
		return tests
	}
	for _, earlier := range r.Earlier {
		if earlier.link != tests {
			return earlier.link
		}
	}

	place, since := m.site.urls.RefusedInARow(), m.site.urls.RefusedSince()
	tests.Until = since.Add(shortBlock)
	if r.OwnExit && r.episode != nil {
		r.episode.links++
		tests.Elsewhere = isDueElsewhere(max(place, r.episode.links))
	}
	if !tests.Elsewhere {
		tests.Until = since.Add(max(shortBlock+elsewhereTime, timeForLinks(place, r.Link)))
	}
	return tests
}

// timeForLinks returns how long it takes at least to give up n links in a row. Once a block is the likelier
// cause, the time for each link grows with the run, so that a block of four times the length loses only
// twice as many.
func timeForLinks(n int, link ownership.Link) time.Duration {
	growth := max(1, float64(n)/float64(max(mostDeadInARow(link), linksInAMinute)))
	return time.Duration(min(float64(n)*growth, math.MaxInt32)) * timePerLink
}

// isDueElsewhere picks the third, sixth, twelfth and so on of the refused links of a session or a login.
// They are few, because each try through another exit moves a session.
func isDueElsewhere(place int) bool {
	return place%model.RejectionsToBan == 0 && bits.OnesCount(uint(place/model.RejectionsToBan)) == 1
}

// tryNewAddress follows the unexplained refusal r of the exit x. If more links in a row were refused than
// are likely to be dead, a pool replaces that one exit, because the site may have banned all its members.
func (o *observation) tryNewAddress(x *exit, r *RejectedTry) {
	g, run := o.group(x.Group), &o.site.urls
	switch {
	case r.link == rules.LinkTests{}:
	case g.boughtAt.IsZero():
		if run.RefusedInARow() > mostDeadInARow(r.Link) && o.now.Sub(run.RefusedSince()) >= shortBlock {
			o.move(x, exitEvent{kind: tooManyLinks, sent: o.now, now: o.now})
		}
	case x.Joined.After(g.boughtAt):
		g.tried = false // Old exits that work again would not show that the site ignores addresses.
		o.moveGroup(x.Exit, newcomerRefused)
	}
}

// mayServeToAnybody reports whether a banned address might get the response e too. At a host without
// pages, signed files are what the host guards.
func (s *Site) mayServeToAnybody(e *Served) bool {
	return e.Static && (e.Link == ownership.Unsigned || s.history.servesPages)
}

// mayBeNewErrorPage reports whether the block page for which x is paused may be the host's new way of
// refusing its front page. That would never end, so only a link can show that x works.
func (m moment) mayBeNewErrorPage(x *exit, check *Check) bool {
	isAlwaysRefused := check.Control.UsualRefusal != site.Outline{}
	return isAlwaysRefused && x.phase == paused && m.now.Sub(x.rejectionRun.since) >= shortBlock
}

// linkTests returns the planned tests of r, which last longer while its pool starts a new exit.
func (m moment) linkTests(r *RejectedTry) rules.LinkTests {
	_, g := m.site.records(r.Exit)
	if r.link.Until.IsZero() || !g.awaitsNewExit(m.now) {
		return r.link
	}
	return rules.LinkTests{Until: policy.Later(r.link.Until, g.boughtAt.Add(newExitTime)), Elsewhere: r.OwnExit}
}
