package lease

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// InCooldown returns, for each host, how many of the proxies that keep selects have a cooldown that applies to it. keep must be quick
// and must not call the ledger.
func (l *Ledger) InCooldown(hosts []string, keep func(*fleet.Proxy) bool) []int {
	covered := map[string][]int{}
	for i, host := range hosts {
		for name := range (policy.Target{Host: host}).Names() {
			covered[name] = append(covered[name], i)
		}
	}
	counts := make([]int, len(hosts))
	// counted keeps a proxy with several cooldowns for one host from counting twice.
	counted := make([]*seat, len(hosts))

	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	for _, s := range l.roster.seats {
		for cs := range s.cooldownSets() {
			if len(cs.byTarget) == 0 || !keep(s.proxy) {
				continue
			}
			for _, c := range cs.byTarget {
				for _, i := range covered[c.target] {
					if counted[i] != s {
						counted[i] = s
						counts[i]++
					}
				}
			}
		}
	}
	return counts
}
