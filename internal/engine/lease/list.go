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

// Leases returns up to limit live leases of principal whose IDs sort after the given one, in that order. next is the value of
// after for the following page, or "" on the last. It takes time in proportion to all live leases.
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
	// Target is empty for every target.
	Target string
	Result Result
	Until  time.Time
}

// CooldownQuery selects a page of cooldowns.
type CooldownQuery struct {
	// Keep selects the proxies. It must be quick and must not call the ledger.
	Keep func(*fleet.Proxy) bool
	// Target, if set, selects the cooldowns that apply to it, which includes those for its parent domains and for every target.
	Target string
	// AfterProxy and AfterTarget identify the last entry of the previous page.
	AfterProxy  types.NamespacedName
	AfterTarget string
	Limit       int
}

// Cooldowns returns one entry per proxy and target, sorted by namespace, name and target, and whether there are more.
func (l *Ledger) Cooldowns(q CooldownQuery) (page []ProxyCooldown, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return pageOfSeats(l.roster, position{q.AfterProxy, q.AfterTarget}, q.Limit,
		func(s *seat) bool { return s.countCooldowns() > 0 && q.Keep(s.proxy) },
		func(s *seat) map[string]ProxyCooldown { return s.mergedCooldowns(q.Target) })
}

// mergedCooldowns returns the cooldowns of s by target; only those that apply to target if that is set.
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

// countCooldowns returns for how many targets s is in cooldown. It does not walk the largest set, which many proxies may share.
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
