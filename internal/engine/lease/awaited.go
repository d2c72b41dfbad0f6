package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxWaitsChecked bounds the waits that are compared with every banned member of a pool while the lock is held.
const maxWaitsChecked = 64

// HostWait counts the requests for one canonical host that wait inside a gateway, for an exit or for the end of a pause.
type HostWait struct {
	Host  string
	Count int
}

// targetWait counts requests that wait for one target.
type targetWait struct {
	target policy.Target
	// class is nil for the requests inside a gateway, because a gateway does not report which proxies they accept.
	class *picker.Class
	count int
}

// largestWaits returns the waits with the most requests, from the ledger's queue and from the gateways that are not silent. l.mu is held.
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

// bannedForAny reports whether a ban keeps s from serving one of the waits.
func (s *seat) bannedForAny(waits []targetWait, now time.Time) bool {
	return slices.ContainsFunc(waits, func(w targetWait) bool {
		return (w.class == nil || w.class.Matches(s.proxy)) && s.cooldownFor(w.target, now).Banned
	})
}
