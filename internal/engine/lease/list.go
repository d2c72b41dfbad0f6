package lease

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Leases returns up to limit live leases of principal whose IDs sort after the ID after, in the
// order of their IDs. next is the value of after for the following page, or "" on the last page.
// The call takes time in proportion to all live leases.
func (l *Ledger) Leases(principal, after string, limit int) (page []Lease, next string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	var ids []string
	trim := func() {
		slices.Sort(ids)
		if len(ids) > limit {
			ids, next = ids[:limit], ids[limit-1]
		}
	}

	for r := range l.leases.live.all() {
		if r.principal == principal && r.id > after && (next == "" || r.id < next) {
			ids = append(ids, r.id)
			if len(ids) > 2*limit {
				trim()
			}
		}
	}

	trim()
	for _, id := range ids {
		if r, p, err := l.leases.find(id, principal, now); err == nil {
			page = append(page, r.lease(p))
		}
	}
	return page, next
}

// ProxyCooldown says that a proxy is in cooldown, because of a report on it or on one of its exits.
type ProxyCooldown struct {
	Proxy *fleet.Proxy
	// Target is the host that the cooldown is for. It is empty if the cooldown applies to every target.
	Target string
	Result Result
	Until  time.Time
}

// CooldownQuery selects a page of cooldowns.
type CooldownQuery struct {
	// Keep selects the proxies. It must be quick and must not call the ledger.
	Keep func(*fleet.Proxy) bool
	// Target, if set, selects the cooldowns that apply to that host. They include the cooldowns for
	// its parent domains and for every target.
	Target string
	// AfterProxy is the proxy of the last entry on the previous page.
	AfterProxy types.NamespacedName
	// AfterTarget is the target of the last entry on the previous page.
	AfterTarget string
	Limit       int
}

// Cooldowns returns a page with one entry per proxy and target, sorted by namespace, name and
// target. It also reports whether more pages follow.
func (l *Ledger) Cooldowns(q CooldownQuery) (page []ProxyCooldown, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return pageOfSeats(l.roster, position{q.AfterProxy, q.AfterTarget}, q.Limit,
		func(s *seat) bool { return s.countCooldowns() > 0 && q.Keep(s.proxy) },
		func(s *seat) map[string]ProxyCooldown { return s.mergedCooldowns(q.Target) })
}

// mergedCooldowns returns the cooldowns of the proxy s and of its exits, merged by target. If
// target is set, it returns only the cooldowns that apply to that target.
func (s *seat) mergedCooldowns(target string) map[string]ProxyCooldown {
	merged := map[string]ProxyCooldown{}
	add := func(c *cooldown) {
		if c == nil {
			return
		}

		m := merged[c.target]
		m.Proxy, m.Target = s.proxy, c.target
		if m.Result != ResultBanned {
			m.Result = c.result
		}
		if c.until.After(m.Until) {
			m.Until = c.until
		}
		merged[c.target] = m
	}

	for cs := range s.cooldownSets() {
		if target != "" {
			for name := range (policy.Target{Host: target}).Names() {
				add(cs.byTarget.get(name))
			}
			continue
		}

		for _, c := range cs.byTarget {
			add(c)
		}
	}
	return merged
}

// countCooldowns returns the number of targets for which the proxy s is in cooldown. It does not
// iterate over the largest of the proxy's sets of cooldowns, which many proxies may share.
func (s *seat) countCooldowns() int {
	var all [3]targetSet
	sets := all[:0]
	for cs := range s.cooldownSets() {
		sets = append(sets, cs.byTarget)
	}
	slices.SortFunc(sets, func(a, b targetSet) int { return cmp.Compare(len(b), len(a)) })

	n := len(all[0])
	for i := 1; i < len(sets); i++ {
		for _, c := range sets[i] {
			if !slices.ContainsFunc(sets[:i], func(set targetSet) bool { return set.get(c.target) != nil }) {
				n++
			}
		}
	}
	return n
}

func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
}
