package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// Conclusion is what package retry has made of a try. The zero value holds nothing against its exit.
type Conclusion struct {
	// Suspect, unless it is nil, asks what the try means for its exit. AwaitVerdict may follow.
	Suspect *Suspect
	// Blame is for a try that has got no usable response, and is not suspected.
	Blame Blame
	// Passed says that the request leaves the exit after a rejection that is not judged.
	Passed bool
}

// Suspect is what package retry knows about a rejected try. Its fields are as in blocks.Rejection.
type Suspect struct {
	Sign       site.Sign
	RetryAfter time.Duration
	Guesses    int
	Last       bool
	NeedsProof bool
}

// Blame says who has caused a try to fail. A site that is down counts against no proxy.
type Blame uint8

// The kinds of blame.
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
	// BlameRoute is for a proxy that has no route to the site. It is avoided for that host, and
	// stays as good as before for others.
	BlameRoute
	// BlameChance is for a failure that is ordinary for the proxy. The proxy stays as good as before.
	BlameChance
	// BlameCertificate is for a certificate that cannot be verified. The proxy has forged it if
	// another proxy then shows a good certificate.
	BlameCertificate
	BlameProxy
	// BlameID is for an ID that its vendor cannot serve, and BlameAllIDs is for such an ID after
	// which the request gives up on the vendor.
	BlameID
	BlameAllIDs
	// BlameProhibition is for a site that the vendor does not allow.
	BlameProhibition
	// BlameRequest is for one request that the vendor does not allow. The vendor stays as good as
	// before.
	BlameRequest
	// BlameLimit is for a vendor's own limit. The request waits for that vendor, which stays as
	// good as before.
	BlameLimit
)

// Certain reports whether the failure is known not to be the site's.
func (b Blame) Certain() bool { return b >= BlameProxy }

// End gives the exit back, after the response has been closed. It returns the control requests that
// the try calls for. They begin only now, so that they do not exceed the proxy's cap.
func (t *Try) End(c Conclusion) (checks []*Check) {
	t.meter()
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	t.subject.Crawled.Tried(now)
	if c.Suspect != nil {
		t.suspicion = &suspicion{t: t, began: now}
		checks = t.suspicion.judge(c.Suspect, now)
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
		// Single exits of a vendor often fail. A session keeps its exit until another exit has
		// reached the site.
		if t.client.Session == "" {
			vendor.GiveUp(id)
		}
	default:
	}
}

// Supersede says that another request asks for the rest of the body of t. It reports whether t is
// still under way.
func (t *Try) Supersede() (isOpen bool) {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if !t.request().keepsExit() {
		m.inventory.Vendor.Renew(t.exit.Vendor, m.o.Clock.Now())
	}
	return m.tries.has(t)
}
