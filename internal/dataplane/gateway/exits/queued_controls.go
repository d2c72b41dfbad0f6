package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

const (
	// longInQueue is how long a control request may be queued before the rejected request goes on
	// without a verdict.
	longInQueue = time.Second
	// lateVerdict is how long after its rejection a request goes on without a verdict. A control
	// request through a silent proxy can take minutes.
	lateVerdict = 30 * time.Second
)

// queuedControls has the time since which each control request has been queued at a paced site.
type queuedControls map[exitAtSite]time.Time

type exitAtSite struct {
	exit string
	site blocks.Key
}

func (t *Try) exitAtSite() exitAtSite { return exitAtSite{t.subject.ExitID, t.subject.SiteKey()} }

func (m *Manager) queueControl(t *Try) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queuedControls[t.exitAtSite()] = m.o.Clock.Now()
}

func (m *Manager) dequeueControl(t *Try) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.queuedControls, t.exitAtSite())
}

// isBetterOffElsewhere reports whether the request of the rejected try t should take another exit
// of its tier, because the control request for t is queued behind a rate limit or is late. After a
// few rejections the request waits for the verdict instead, because a forbidden URL would use up
// the rate of one exit after another.
func isBetterOffElsewhere(t *Try, now time.Time) bool {
	since, isQueued := t.m.queuedControls[t.exitAtSite()]
	isLate := now.Sub(t.suspicion.began) >= lateVerdict
	switch {
	case t.request().keepsExit(), len(t.request().rejections) >= site.DefaultMaxTries:
		return false
	case isLate:
	case !isQueued, now.Sub(since) < longInQueue:
		return false
	case isURLTheLikelierCause(t, now):
		// Each further exit would cost one turn for the request, and another for its control request.
		return false
	}

	c := t.candidates(now)
	for p := range t.m.view.ClassOf(c.client).Members(policy.Only(t.spec.Tier)) {
		isIdle := p.Load() == 0
		if p != t.exit.Proxy && (isIdle || isLate) && c.isOpen(anyExitOf(p), forUseWithoutLease) {
			return true
		}
	}
	return false
}

// isURLTheLikelierCause reports whether t has got the kind of rejection that bad URLs get, through an
// exit that the site has served. Any other exit may have been banned all along, as on many lists.
func isURLTheLikelierCause(t *Try, now time.Time) bool {
	known := t.known()
	return known.HasServed(t.subject.ExitID) && known.MayBlameURL(t.suspicion.rejection, now)
}
