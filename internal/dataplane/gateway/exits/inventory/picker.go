package inventory

import (
	"cmp"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Beyond these bounds, the picker drops all its cached lists of matching proxies (each a Class),
// and rebuilds them as they are used.
const (
	// maxClasses bounds the number of Class values, each of which has the proxies for one password
	// and selector.
	maxClasses = 1024
	// maxSlots bounds the total number of list entries, of which a proxy has one in each Class that
	// it matches. An entry takes 48 bytes.
	maxSlots = 200_000
)

// picker is an index of the available proxies in the order of policy.PreferRotation, and finds the
// first uncapped one in constant time. For each combination of password and selector (a Class), it
// keeps the matching proxies in one list per tier and level of load. A proxy joins a list at its
// end whenever a use begins or ends.
type picker struct {
	proxies map[string]*Proxy
	classes map[classKey]*Class
	slots   int
	// available counts the available proxies.
	available int
	// groupSizes counts the available proxies of each group.
	groupSizes fair.Counts
	// seed is Options.Seed.
	seed uint64
}

type classKey struct {
	login    *gatewayapi.Principal
	selector string
}

func newPicker(seed uint64) picker {
	return picker{seed: seed, proxies: map[string]*Proxy{}, classes: map[classKey]*Class{}}
}

func (k *picker) instance(name, id string) *Proxy {
	if p := k.proxies[name]; p != nil && p.Spec.ID == id {
		return p
	}
	return nil
}

func (k *picker) put(s *Spec, coverage *accounting.Coverage) *Proxy {
	p := k.instance(s.Name, s.ID)
	if p == nil {
		k.remove(s.Name)
		p = &Proxy{}
		p.ids.Seed(k.seed)
		k.proxies[s.Name] = p
	} else {
		k.withdraw(p)
	}

	p.Spec = s
	p.Tier = min(s.Tier, policy.TopTier)
	p.Capped = s.Capped
	p.PerRequest = s.PerRequest > 0
	p.coverage.Store(coverage)
	p.perGB.Store(int64(s.PerGB))
	p.owners = [3]owner{ownerOf(s.ID)}
	for i, address := range s.Exits[:min(len(s.Exits), 2)] {
		p.owners[1+i] = ownerOf(address)
	}

	k.countAvailable(s, 1)
	for _, c := range k.classes {
		k.offer(c, p)
	}
	return p
}

func (k *picker) remove(name string) {
	if p := k.proxies[name]; p != nil {
		k.withdraw(p)
		p.Removed = true
		delete(k.proxies, name)
	}
}

// withdraw takes p out of all lists and counts.
func (k *picker) withdraw(p *Proxy) {
	for ; p.slots != nil; p.slots = p.slots.sibling {
		p.slots.unlink()
		k.slots--
	}

	for _, c := range k.classes {
		if c.matches(p) {
			c.count(p, -1)
		}
	}
	k.countAvailable(p.Spec, -1)
}

func (k *picker) countAvailable(s *Spec, n int) {
	if s.Available {
		k.available += n
		k.groupSizes.Add(s.GroupKey, n)
	}
}

func (k *picker) offer(c *Class, p *Proxy) {
	if !c.matches(p) {
		return
	}

	c.count(p, 1)
	if !p.Spec.Available {
		return
	}

	entry := &p.first
	if p.slots != nil {
		entry = new(slot)
	}
	*entry = slot{proxy: p, class: c, sibling: p.slots}
	p.slots = entry
	entry.link()
	k.slots++
}

func (k *picker) forgetClasses() {
	for _, p := range k.proxies {
		p.slots = nil
	}
	k.classes, k.slots = map[classKey]*Class{}, 0
}

// class returns the Class of the proxies that both login and the client's selector match. Building
// a new Class takes time in proportion to the number of proxies.
func (k *picker) class(login *gatewayapi.Principal, client *Client) *Class {
	key := classKey{login, client.Selector}
	c := k.classes[key]
	if c == nil {
		if len(k.classes) >= maxClasses || k.slots >= maxSlots {
			k.forgetClasses()
		}
		c = &Class{login: login, filter: client.Filter, kindCounts: map[Kind]int{}, exhausted: map[*Proxy]struct{}{}}
		k.classes[key] = c
		for p := range k.shuffled() {
			k.offer(c, p)
		}
	}
	return c
}

// shuffled yields all proxies in an order that is random, or else only depends on the seed.
func (k *picker) shuffled() iter.Seq[*Proxy] {
	if k.seed == 0 {
		return maps.Values(k.proxies)
	}

	all := slices.SortedFunc(maps.Values(k.proxies), func(a, b *Proxy) int {
		return cmp.Compare(a.Spec.Name, b.Spec.Name)
	})
	random := rand.New(rand.NewPCG(k.seed, 0)) //nolint:gosec // the order is no secret
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return slices.Values(all)
}

// AddLoad counts n further tries through p. In every class, it moves p to the end of the list for
// its new level of load.
func (p *Proxy) AddLoad(n int) {
	p.load += n
	for s := p.slots; s != nil; s = s.sibling {
		s.unlink()
		s.link()
	}
}

// GiveWay moves p behind the other proxies with the same load, as if it had been used.
func (p *Proxy) GiveWay() { p.AddLoad(0) }

// passedInPlace is how many proxies a pick may skip without reordering their list. If it skips
// more, it moves them to the end of the list.
const passedInPlace = 16

// Class has the proxies that a client may use: those that match both the filter of its password and
// the selector in its user name.
type Class struct {
	login  *gatewayapi.Principal
	filter gatewayapi.Filter
	// lists has the available proxies, indexed by tier. A list can be empty.
	lists []TierList
	// kindCounts counts all proxies of the class by their kind.
	kindCounts map[Kind]int
	// exhausted has the proxies whose vendor's account is exhausted.
	exhausted map[*Proxy]struct{}
	// version counts the changes to the proxies of the class.
	version uint64
}

func (c *Class) matches(p *Proxy) bool {
	return c.filter.Matches(&p.Spec.Proxy) && c.login.Matches(&p.Spec.Proxy)
}

// count adds p to the counts of proxies by Kind if n is 1, and removes it if n is -1.
func (c *Class) count(p *Proxy, n int) {
	c.version++
	k := p.kind()
	c.kindCounts[k] += n
	if c.kindCounts[k] == 0 {
		delete(c.kindCounts, k)
	}

	if k.Exhausted && n > 0 {
		c.exhausted[p] = struct{}{}
	} else {
		delete(c.exhausted, p)
	}
}

// CountIf counts the proxies of c whose kind matches, whether or not they are available.
func (c *Class) CountIf(matches func(Kind) bool) (total int) {
	for k, n := range c.kindCounts {
		if matches(k) {
			total += n
		}
	}
	return total
}

// TierList has the proxies of one class and tier, in circular lists that each have an empty slot as
// their head.
type TierList struct {
	// buckets has the uncapped proxies, in one list for each level of load.
	buckets []*slot
	// lowest is an index of buckets below which every list is empty.
	lowest int
	// capped has the proxies with a cap on concurrent leases. Only the operator can give them out.
	capped *slot
}

// slot is the entry of one proxy in one class.
type slot struct {
	prev    *slot
	next    *slot
	proxy   *Proxy
	class   *Class
	sibling *slot
}

func newHead() *slot {
	head := &slot{}
	head.prev, head.next = head, head
	return head
}

func (s *slot) link() {
	c, p := s.class, s.proxy
	for len(c.lists) <= int(p.Tier) {
		c.lists = append(c.lists, TierList{capped: newHead()})
	}

	l := &c.lists[p.Tier]
	if p.Capped {
		s.insertBefore(l.capped)
		return
	}

	rank := policy.Rank{Load: p.load}
	level := rank.Level()
	for len(l.buckets) <= level {
		l.buckets = append(l.buckets, newHead())
	}
	l.lowest = min(l.lowest, level)
	s.insertBefore(l.buckets[level])
}

func (s *slot) insertBefore(next *slot) {
	s.prev, s.next = next.prev, next
	s.prev.next, next.prev = s, s
}

func (s *slot) unlink() { s.prev.next, s.next.prev = s.next, s.prev }

// HasCapped reports whether the tier has an available proxy with a cap on concurrent leases. Only
// the operator can give out such a proxy.
func (l *TierList) HasCapped() bool { return l.capped.next != l.capped }

// Pick returns the first uncapped proxy for which usable is true, or nil. It takes a proxy that is
// avoided for host only if no other is left.
func (l *TierList) Pick(host string, now time.Time, usable func(*Proxy) bool) (avoided *Proxy) {
	passed := 0
	for level := l.lowest; level < len(l.buckets); level++ {
		head := l.buckets[level]
		if head.next == head && level == l.lowest {
			l.lowest++
		}

		for s := head.next; s != head; s = s.next {
			switch p := s.proxy; {
			case !usable(p):
			case !p.Record.Reputation.IsAvoided(host, now):
				if passed > passedInPlace {
					// move the skipped proxies to the end, so that the next pick need not skip them
					head.unlink()
					head.insertBefore(s)
				}
				return p
			case avoided == nil:
				avoided = p
			}
			passed++
		}
	}
	return avoided
}

// Members yields the available proxies of c in those tiers, in their order. The capped proxies of
// each tier come last.
func (c *Class) Members(tiers policy.Tiers) iter.Seq[*Proxy] {
	return func(yield func(*Proxy) bool) {
		for _, l := range c.ByTier(tiers) {
			for _, head := range slices.Concat(l.buckets[l.lowest:], []*slot{l.capped}) {
				for s := head.next; s != head; s = s.next {
					if !yield(s.proxy) {
						return
					}
				}
			}
		}
	}
}

// ByTier yields the lists of the available proxies of c in the given tiers, the lowest tier first.
func (c *Class) ByTier(tiers policy.Tiers) iter.Seq2[policy.Tier, *TierList] {
	return func(yield func(policy.Tier, *TierList) bool) {
		for tier := policy.Tier(0); int(tier) < len(c.lists); tier++ {
			if tiers.Has(tier) && !yield(tier, &c.lists[tier]) {
				return
			}
		}
	}
}

// IsTop reports whether tier is the highest price tier in which c has ever had an available proxy.
func (c *Class) IsTop(tier policy.Tier) bool { return int(tier) == len(c.lists)-1 }

// Exhausted yields the proxies of c whose vendor's account is exhausted.
func (c *Class) Exhausted() iter.Seq[*Proxy] { return maps.Keys(c.exhausted) }
