package lease

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// HostCooldowns sums up the cooldowns that apply to one host.
type HostCooldowns struct {
	// Proxies counts the proxies that are in cooldown for the host.
	Proxies int
	// BannedGroups are the pools and sources in which every available proxy is in cooldown for the
	// host because of a ban. They are sorted by namespace and ID.
	BannedGroups []fleet.Group
}

// hostTally counts the proxies that are in cooldown for one host. All cooldowns of one proxy must
// be added consecutively.
type hostTally struct {
	proxies int
	banned  map[fleet.Group]int
	// last is the proxy that was last counted in proxies. It keeps a proxy with several cooldowns
	// from counting twice.
	last *seat
	// lastBanned is the proxy that was last counted as banned. It keeps a proxy with several bans
	// from counting twice.
	lastBanned *seat
}

func (t *hostTally) add(s *seat, c *cooldown) {
	if t.last != s {
		t.last = s
		t.proxies++
	}

	if t.lastBanned == s || c.result != ResultBanned || !s.offered {
		return
	}

	t.lastBanned = s
	if group := s.proxy.Group(); group.Kind != fleet.GroupProxy {
		if t.banned == nil {
			t.banned = map[fleet.Group]int{}
		}
		t.banned[group]++
	}
}

// sum returns the result of the tally. available has the number of available proxies in each group.
func (t *hostTally) sum(available map[fleet.Group]int) HostCooldowns {
	sum := HostCooldowns{Proxies: t.proxies}
	for group, banned := range t.banned {
		if banned == available[group] {
			sum.BannedGroups = append(sum.BannedGroups, group)
		}
	}

	slices.SortFunc(sum.BannedGroups, func(a, b fleet.Group) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.ID(), b.ID()))
	})
	return sum
}

// InCooldown returns a summary of the cooldowns for each of hosts, counting only the proxies that
// keep selects. keep must be quick and must not call the ledger.
func (l *Ledger) InCooldown(hosts []string, keep func(*fleet.Proxy) bool) []HostCooldowns {
	tallies := make([]hostTally, len(hosts))
	covered := map[string][]*hostTally{}
	for i, host := range hosts {
		for name := range (policy.Target{Host: host}).Names() {
			covered[name] = append(covered[name], &tallies[i])
		}
	}
	available := map[fleet.Group]int{}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	for _, s := range l.roster.seats {
		if !keep(s.proxy) {
			continue
		}
		if s.offered {
			available[s.proxy.Group()]++
		}

		for set := range s.cooldownSets() {
			for _, c := range set.byTarget {
				for _, tally := range covered[c.target] {
					tally.add(s, c)
				}
			}
		}
	}
	sums := make([]HostCooldowns, len(hosts))
	for i := range tallies {
		sums[i] = tallies[i].sum(available)
	}
	return sums
}
