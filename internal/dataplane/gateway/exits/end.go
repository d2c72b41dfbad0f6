package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Conclusion is what package retry has concluded from a try. The zero value does not blame the
// try's exit.
type Conclusion struct {
	// Suspect, unless it is nil, asks for a verdict on whether the exit has caused the try's
	// rejection. End fills in its Request, and the caller may then call AwaitVerdict.
	Suspect *blocks.Rejection
	// Blame names the cause of the failure if the try has got no usable response and Suspect is nil.
	Blame Blame
	// Passed says that the request moves on to another exit after a rejection, without asking for a
	// verdict on that rejection.
	Passed bool
}

// Blame says who has caused a try to fail. A site that is down counts against no proxy.
type Blame uint8

// The values of Blame say what has caused a try to fail, and so what is counted against its proxy.
const (
	// BlameNobody is for an idle connection that was closed as it was reused, for a try that was
	// cut, and for the client's own faults.
	BlameNobody Blame = iota
	BlameSite
	// BlameUnclear is for a proxy that says that it cannot or will not reach the site. It counts
	// against the proxy only if another proxy then reaches the site.
	BlameUnclear
	// BlameSuspected is like BlameUnclear, but the proxy is also avoided and probed at once. A slow
	// site and a frozen proxy look alike.
	BlameSuspected
	// BlameRoute is for a proxy that has no route to the site. The proxy is avoided for that host,
	// but not for other hosts.
	BlameRoute
	// BlameChance is for a failure that is ordinary for the proxy. The proxy is not avoided because
	// of it.
	BlameChance
	// BlameCertificate is for a certificate that cannot be verified. The proxy has forged it if
	// another proxy then shows a good certificate.
	BlameCertificate
	BlameProxy
	// BlameID is for an exit ID that its rotating vendor cannot serve.
	BlameID
	// BlameAllIDs is for an exit ID that its rotating vendor cannot serve, when the request then
	// gives up on the whole vendor.
	BlameAllIDs
	// BlameProhibition is for a site that the vendor does not allow.
	BlameProhibition
	// BlameRequest is for one request that the vendor does not allow. It does not count against the
	// vendor.
	BlameRequest
	// BlameLimit is for a vendor's own limit. The request waits for that vendor, and the limit does
	// not count against the vendor.
	BlameLimit
)

// Certain reports whether the failure is known not to be the site's.
func (b Blame) Certain() bool { return b >= BlameProxy }

// IsInDoubt reports whether only a try through another proxy can show whose the failure is.
func (b Blame) IsInDoubt() bool {
	return b == BlameUnclear || b == BlameSuspected || b == BlameCertificate
}

// End gives the exit back, after the response has been closed. It returns the checks that the try
// calls for, each of which tests an exit. Their control requests begin only now, so that they do
// not exceed the proxy's cap.
func (t *Try) End(c Conclusion) (checks []*Check) {
	t.meter()
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	t.subject.Crawled.Tried(now)
	if c.Suspect != nil {
		t.suspicion = &suspicion{t: t, began: now}
		checks = t.suspicion.judge(*c.Suspect, now)
	} else if t.blame = c.Blame; t.blame != BlameNobody {
		t.request().addFailure(t)
	}

	if c.Passed && !t.request().isRobots() {
		t.subject.Crawled.Rejected++
	}
	checks = m.addOwnCheck(checks, t, t.lease, now)
	if t.activity.mute() && !t.WasCut() {
		m.evidence.Health.Strike(&t.subject, now)
	}

	m.unregister(t, now)
	c.Blame.holdAgainstProxy(t, now)
	c.Blame.holdAgainstID(t, now)
	return checks
}

func (b Blame) holdAgainstProxy(t *Try, now time.Time) {
	switch health := &t.m.evidence.Health; b {
	case BlameSuspected:
		health.Avoid(&t.subject, now)
	case BlameRoute:
		t.subject.Proxy.Reputation.AvoidFor(t.subject.Host, now)
	case BlameProxy:
		health.Avoid(&t.subject, now)
		t.countAsFailed()
	case BlameProhibition:
		if t.client.Pin == "" {
			t.m.record(t, blocks.Prohibition{Group: t.spec.Group}, now)
		}
	default:
	}
}

func (b Blame) holdAgainstID(t *Try, now time.Time) {
	switch vendor, id := t.m.inventory.Vendor, t.exit.Vendor; b {
	case BlameChance:
		if !t.request().keepsExit() {
			vendor.Renew(id, now)
		}
	case BlameID, BlameAllIDs:
		vendor.GiveUpAsBroken(id)
	case BlameUnclear, BlameSuspected, BlameCertificate:
		// Individual exits of a rotating vendor often fail. A session keeps its exit until another
		// exit has reached the site.
		if t.client.Session == "" {
			vendor.GiveUp(id)
		}
	default:
	}
}

// Continue records that the request asks for the rest of the response body of t. It reports whether t
// is still under way.
func (s *Search) Continue(t *Try) (isOpen bool) {
	c := s.lock()
	defer s.unlock()
	s.request.addSetback(setback{try: t, step: quality.Receiving})
	if !t.request().keepsExit() {
		s.m.inventory.Vendor.Renew(t.exit.Vendor, c.now)
	}
	return t.isOpen()
}
