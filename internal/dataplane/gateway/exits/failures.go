package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
)

// Blame says who has caused a try to fail. A site that is down counts against no proxy.
type Blame uint8

// The kinds of blame.
const (
	// BlameNobody is for an idle connection that was closed as it was reused, for a try that was cut, and for the client's own faults.
	BlameNobody Blame = iota
	BlameSite
	// BlameUnclear is for a proxy that says that it cannot or will not reach the site. It counts against the proxy only if another one
	// then reaches the site.
	BlameUnclear
	// BlameSuspected is the same, but the proxy is also avoided and probed at once. A slow site and a frozen proxy look alike.
	BlameSuspected
	// BlameRoute is for a proxy that has no route to the site. It is avoided for that host, and stays as good as before for others.
	BlameRoute
	// BlameChance is for a failure that is ordinary for the proxy. That stays as good as before.
	BlameChance
	// BlameCertificate is for one that cannot be verified. The proxy has forged it if another proxy then shows a good one.
	BlameCertificate
	BlameProxy
	// BlameID is for an ID that its vendor cannot serve, and BlameAllIDs for one after which the request gives up on the vendor.
	BlameID
	BlameAllIDs
	// BlameProhibition is for a site that the vendor does not allow.
	BlameProhibition
)

// Certain reports whether the failure is known not to be the site's.
func (b Blame) Certain() bool { return b >= BlameProxy }

// failedTries is what the failures since the last response have left.
type failedTries struct {
	// proxies names those that have failed the request.
	proxies []string
	// left has the tries whose proxies are among those only because a new session has left them.
	left []*Try
	// suspects count against their proxies if another proxy reaches the site.
	suspects []*Try
	// untrusted have shown a bad certificate.
	untrusted []*Try
}

// leave makes a new session move on from the exit of t.
func (f *failedTries) leave(t *Try) {
	f.proxies = append(f.proxies, t.spec.Name)
	f.left = append(f.left, t)
}

// readmitServedExits lets a new session return to the exits that the site has served since it left them. They may be the only ones of
// their tier that work, and a session that moves up pays for all of its pages.
func (f *failedTries) readmitServedExits() {
	var stillLeft []*Try
	for _, t := range f.left {
		if !t.known().HasServed(t.exit.id()) {
			stillLeft = append(stillLeft, t)
			continue
		}
		f.proxies = slices.DeleteFunc(slices.Clone(f.proxies), func(name string) bool { return name == t.spec.Name })
	}
	f.left = stillLeft
}

// forgetEarlyFailures lets r use the proxies again that could not reach its site before that had ever worked, once it has.
func (r *request) forgetEarlyFailures() {
	for _, t := range r.failed.suspects {
		if t.early && t.known().Overview().Reached {
			t.early = false
			r.failed.proxies = slices.DeleteFunc(r.failed.proxies, func(name string) bool { return name == t.spec.Name })
		}
	}
}

// Fail is End for a try that has got no usable response.
func (t *Try) Fail(blame Blame) {
	t.meter()
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	now := t.m.o.Clock.Now()
	t.m.end(t, now)
	t.request.noteFailure(t, blame, now)
}

func (r *request) noteFailure(t *Try, blame Blame, now time.Time) {
	m := r.m
	if t.client.Session != "" {
		r.leaving = t
	}
	if blame == BlameRoute || blame == BlameUnclear && t.spec.ipv6 { // many sites have no IPv6 address
		r.misrouted = t.spec
	}
	switch blame {
	case BlameNobody:
		return
	case BlameChance:
		if !r.keepsExit() {
			m.vendor.dropIfFree(t.vendor, now)
		}
		return
	case BlameCertificate:
		r.failed.untrusted = append(r.failed.untrusted, t)
	case BlameSite:
	case BlameUnclear:
		t.early = r.inspected() && !t.known().Overview().Reached
		r.failed.suspects = append(r.failed.suspects, t)
	case BlameSuspected:
		r.failed.suspects = append(r.failed.suspects, t)
		m.health.avoid(t.proxy, now)
	case BlameRoute:
		t.proxy.reputation.avoidFor(t.host, now)
	case BlameProxy:
		m.health.avoid(t.proxy, now)
		t.blame()
	case BlameID:
		m.vendor.giveUp(t.vendor)
		return
	case BlameAllIDs:
		m.vendor.giveUp(t.vendor)
	case BlameProhibition:
		if t.client.Pin == "" {
			m.observe(t, blocks.Prohibition{Group: t.spec.Group}, now)
		}
	}
	switch {
	case t.vendor == nil, blame.Certain(), blame == BlameRoute:
		r.failed.proxies = append(r.failed.proxies, t.spec.Name)
	case t.client.Session == "" && blame != BlameSite:
		// Single exits of a vendor often fail, so the proxy stays a candidate. A session keeps its exit until another has reached the site.
		m.vendor.giveUp(t.vendor)
	}
}

func (t *Try) blame() {
	if t.blamed {
		return
	}
	t.blamed = true
	t.m.o.Usage.AddFailedTry(t.UsageKey())
}

// ReachedSite notes that the site has responded through t, so that the earlier failures of the request were not the site's.
func (t *Try) ReachedSite() {
	t.activity.reach.Store(reachedSite)
	failed := &t.request.failed
	if len(failed.suspects)+len(failed.untrusted) == 0 {
		return
	}
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	now := t.m.o.Clock.Now()
	for _, suspect := range failed.suspects {
		if suspect.proxy == t.proxy && suspect.Effort != breadth.Full { // the transport would otherwise have repeated that connection itself
			continue
		}
		suspect.blame()
		if suspect.proxy != t.proxy {
			t.m.health.strike(suspect, now)
		}
	}
	for _, forged := range failed.untrusted {
		// Another Site or CA may accept the same certificate, and a vendor's bad exit has been dropped.
		if forged.trust() == t.trust() && forged.vendor == nil && forged.proxy != t.proxy {
			forged.blame()
			forged.proxy.quality.Forged(t.host, now)
			t.m.noticed.add(forged.proxy)
		}
	}
	failed.suspects = nil
	failed.untrusted = nil
}

// Opened is ReachedSite for a try that is the client's tunnel from now on.
func (t *Try) Opened() {
	t.ReachedSite()
	t.Moved(0, 0) // the tunnel is not quiet before the client could use it
	t.activity.reach.Store(openTunnel)
}

// TunnelTestPassed is End for a try that Need.TunnelTest has asked for, and that has opened its tunnel. The session moves to its proxy.
func (t *Try) TunnelTestPassed() {
	t.ReachedSite()
	t.meter()
	m, r := t.m, t.request
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(t, m.o.Clock.Now())
	m.vendor.giveUp(r.leaving.vendor)
	r.successor = t
}
