package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxWaitsChecked limits how many groups of waiting requests Ledger.Observe checks against the bans
// of each banned member of a pool, because the ledger's lock is held meanwhile.
const maxWaitsChecked = 64

// HostWait counts the requests for one canonical host that wait inside a gateway: for an exit, for
// the end of a pause, or for the result of a test request that the gateway has sent on its own.
type HostWait struct {
	Host  string
	Count int
}

// targetWait counts requests that wait for one target.
type targetWait struct {
	target policy.Target
	// class says which proxies the waiting requests accept. It is nil for requests that wait inside
	// a gateway, because a gateway does not report that.
	class *picker.Class
	count int
}

// largestWaits returns the largest groups of requests that wait for the same target, both in the
// ledger's queue and in the gateways that still report. l.mu is held.
func (l *Ledger) largestWaits(now time.Time) (waits []targetWait) {
	for _, g := range l.waiters.lines.groups {
		for target, ln := range g.lines {
			waits = append(waits, targetWait{target: target, class: &g.class, count: ln.queue.Len()})
		}
	}

	for _, g := range l.gateways.byID {
		if g.silent(now) {
			continue
		}
		for _, w := range g.waiting {
			waits = append(waits, targetWait{target: policy.Target{Host: w.Host}, count: w.Count})
		}
	}

	slices.SortFunc(waits, func(a, b targetWait) int { return cmp.Compare(b.count, a.count) })
	return waits[:min(len(waits), maxWaitsChecked)]
}

// bannedForAny reports whether a ban keeps the proxy s from serving any of the waiting requests in
// waits.
func (s *seat) bannedForAny(waits []targetWait, now time.Time) bool {
	return slices.ContainsFunc(waits, func(w targetWait) bool {
		return (w.class == nil || w.class.Matches(s.proxy)) && s.cooldownFor(w.target, now).Banned
	})
}
