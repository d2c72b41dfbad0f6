package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
)

// settleSuspects follows a response of the site to t, which shows that the site has not caused those failures.
func (t *Try) settleSuspects(doubts *Doubts, now time.Time) {
	for _, suspect := range doubts.Suspects {
		sameProxy := suspect.exit.Proxy == t.exit.Proxy
		if sameProxy && suspect.Effort != breadth.Full { // the transport would otherwise have repeated that connection itself
			continue
		}
		suspect.countAsFailed()
		if !sameProxy {
			t.m.evidence.Health.Strike(&suspect.subject, now)
		}
	}
	for _, forged := range doubts.Untrusted {
		// Another Site or CA may accept the same certificate, and a vendor's bad exit has been dropped.
		if forged.trust() == t.trust() && forged.exit.Vendor == nil && forged.exit.Proxy != t.exit.Proxy {
			forged.countAsFailed()
			t.m.evidence.Performance.Forged(&forged.subject, now)
		}
	}
}

// settleSetbacks follows a response to t, which shows that neither the site nor the URL has caused the setbacks of its request. A last
// resort settles nothing, because its body may break off like the others.
func (t *Try) settleSetbacks(need *Need, now time.Time) (settled bool) {
	if need.LastResort {
		return false
	}
	performance := &t.m.evidence.Performance
	for _, s := range need.Doubts.Setbacks {
		if s.Ordinary {
			performance.Group(&s.Try.subject, now).AddFailure(s.Step)
		}
		s.Try.countAsFailed()
		performance.Blame(&s.Try.subject, now)
	}
	return true
}

// countAsFailed adds t to the usage as a failure of its proxy, once.
func (t *Try) countAsFailed() {
	if t.blamed {
		return
	}
	t.blamed = true
	t.m.o.Usage.AddFailedTry(t.UsageKey())
}

// disproves reports whether the normal response s to t shows that the URL was not why an earlier try was rejected.
func (t *Try) disproves(earlier *Try, s *site.Summary) bool {
	// Some sites keep their robots.txt from data centres, and still serve them pages.
	isRobotsInOtherTier := earlier.spec.Tier != t.spec.Tier && t.request().isRobots()
	lacked := earlier.suspicion.rejection.Sign.Lacks
	stillLacksText := lacked != 0 && lacked != s.Has
	return s.Grade >= site.Redirected && !isRobotsInOtherTier && !stillLacksText
}

// suspectAgain follows the success of the request of t, which has fetched a page through another exit after t was rejected.
func (t *Try) suspectAgain(fetched blocks.Control, now time.Time) []*Check {
	m, p, page := t.m, t.exit.Proxy, &t.request().Page
	if t.isOutdated() || p.Removed || !p.Spec.Available || m.view.CooldownFor(t.client, t.exit, t.subject.Host, now).Active() {
		return nil
	}
	mayRefetch := page.Use == ownership.AsSent && !page.OwnExit && t.Site().ControlPath() == ""
	if p.Capped || !mayRefetch { // the lease of a capped proxy has been given back
		fetched = blocks.Control{}
	}
	checks := m.record(t, blocks.ServedElsewhere{Rejection: t.suspicion.rejection, Control: fetched}, now)
	return m.addOwnCheck(checks, t, nil, now)
}
