package eviction

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// recoveryTime is how long evictions wait for a member that has stopped being available. It is enough
// for a new Pod on a node that an autoscaler must first add.
const recoveryTime = 5 * time.Minute

// history says when each member that is expected to serve was last available, by its UID.
type history map[string]time.Time

// decide returns the limits of each provider, in a stable order, and the history for the next call.
// before is nil in the first call. Every member then counts as recently available, because the operator
// may itself have been evicted in the middle of a drain.
func decide(proxies []*fleet.Proxy, before history, now time.Time) (map[string][]provider.EvictionLimit, history) {
	type key struct{ provider, namespace, pool string }
	expected, serving := map[key]int{}, map[key][]string{}
	after := history{}
	for _, p := range proxies {
		if p.Pool == "" || p.Provider == "" || p.Deleting || p.Cordoned {
			continue
		}

		last, known := before[p.UID]
		if available(p) || before == nil {
			last, known = now, true
		}
		if !known || now.Sub(last) >= recoveryTime {
			continue
		}

		k := key{p.Provider, p.Key.Namespace, p.Pool}
		after[p.UID] = last
		expected[k]++
		if available(p) {
			serving[k] = append(serving[k], p.UID)
		}
	}

	limits := map[string][]provider.EvictionLimit{}
	for _, k := range slices.SortedFunc(maps.Keys(serving), func(a, b key) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.pool, b.pool))
	}) {
		if keep := expected[k] / 2; keep > 0 {
			slices.Sort(serving[k])
			limits[k.provider] = append(limits[k.provider],
				provider.EvictionLimit{Namespace: k.namespace, Pool: k.pool, Available: serving[k], Keep: keep})
		}
	}
	return limits, after
}

// available reports whether crawlers get the proxy. A new leader may not have taken over the verdict
// in the status yet, so that counts too.
func available(p *fleet.Proxy) bool {
	why := p.Withheld()
	return why == fleet.WithheldNot ||
		why == fleet.WithheldUnprobed && p.Reported.Health == fleet.Healthy && p.Reported.Subject == p.Subject()
}
