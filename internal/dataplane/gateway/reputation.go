package gateway

import (
	"strings"
	"time"
)

const (
	// A proxy that has failed is avoided for firstAvoidance, and twice as long after each further failure.
	firstAvoidance, longestAvoidance = time.Second, 32 * time.Second
	// maxStrikes is for how many hosts in a row a proxy may fail before it is avoided for all.
	maxStrikes = 3
	// maxAvoidedHosts bounds the hosts for which one proxy is avoided.
	maxAvoidedHosts = 64
)

// backoff says for how long something that has failed is avoided.
type backoff struct {
	// failures counts the failures in a row.
	failures int
	until    time.Time
}

func (b *backoff) active(now time.Time) bool { return b.failures > 0 && b.until.After(now) }

// fail extends the backoff. Tries that fail together count once.
func (b *backoff) fail(now time.Time) {
	if !b.active(now) {
		b.until = now.Add(min(firstAvoidance<<min(b.failures, 8), longestAvoidance))
		b.failures++
	}
}

// succeed forgets the failures, unless the try may have started before the last of them.
func (b *backoff) succeed(now time.Time) {
	if !b.active(now) {
		b.failures = 0
	}
}

// reputation is what this gateway's own traffic has shown about a proxy. It only changes the order: a proxy that is avoided is still used
// when no other is left.
type reputation struct {
	everywhere backoff
	byHost     map[string]*backoff
	// strikes counts the hosts that were added to byHost since the last response through the proxy.
	strikes int
}

func (rep *reputation) avoided(host string, now time.Time) bool {
	if rep.everywhere.active(now) {
		return true
	}
	b := rep.byHost[host]
	return b != nil && b.active(now)
}

// strike avoids the proxy for host, and reports whether it seems to fail for every host.
func (rep *reputation) strike(host string, now time.Time) (everywhere bool) {
	b := rep.byHost[host]
	if b == nil {
		if len(rep.byHost) == 0 || len(rep.byHost) >= maxAvoidedHosts {
			rep.byHost = map[string]*backoff{}
		}
		b = &backoff{}
		rep.byHost[strings.Clone(host)] = b
		rep.strikes++
	}
	b.fail(now)
	return rep.strikes >= maxStrikes
}

// credit notes a response from host.
func (rep *reputation) credit(host string, now time.Time) {
	rep.strikes = 0
	rep.everywhere.succeed(now)
	if b := rep.byHost[host]; b != nil && !b.active(now) {
		delete(rep.byHost, host)
	}
}

// avoidLocked avoids p for every host, and asks the operator to probe it.
func (g *Gateway) avoidLocked(p *proxy, now time.Time) {
	p.reputation.everywhere.fail(now)
	g.failing[p.spec.Name] = struct{}{}
}

// strikeLocked avoids the proxy of t for its host, or for every host if it has failed several.
func (g *Gateway) strikeLocked(t *try, now time.Time) {
	if everywhere := t.proxy.reputation.strike(t.host, now); everywhere {
		g.avoidLocked(t.proxy, now)
	}
}

// noteDataLocked notes that t has received data. While new connections to its proxy fail, an old one does not vouch for it.
func (g *Gateway) noteDataLocked(t *try, now time.Time) {
	if !t.reachedSite.Load() {
		return
	}
	rep := &t.proxy.reputation
	if !t.credited {
		t.credited = true
		rep.credit(t.host, now)
	}
	if !rep.everywhere.active(now) && !t.proxy.removed {
		g.working[t.spec.Name] = struct{}{}
	}
}
