package exits

import (
	"iter"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Beyond these bounds all classes are dropped, and rebuilt as they are used. A slot takes 48 bytes.
const maxClasses, maxSlots = 1024, 200_000

// picker is an index of the available proxies in the order of policy.PreferRotation, and finds the first uncapped one in constant time. For
// each class of requests, it keeps the matching proxies in one list per tier and level. A proxy joins a list at its end whenever a use begins
// or ends.
type picker struct {
	proxies map[string]*proxy
	classes map[classKey]*class
	slots   int
	// available counts the available proxies, and groupSizes those of each group.
	available  int
	groupSizes fair.Counts
}

type classKey struct {
	login    *gatewayapi.Principal
	selector string
}

func newPicker() picker {
	return picker{proxies: map[string]*proxy{}, classes: map[classKey]*class{}}
}

// instance returns the proxy with that name, or nil if it is gone or has been replaced.
func (k *picker) instance(name, id string) *proxy {
	if p := k.proxies[name]; p != nil && p.spec.ID == id {
		return p
	}
	return nil
}

func (k *picker) put(s *spec, coverage *accounting.Coverage) *proxy {
	p := k.instance(s.Name, s.ID)
	if p == nil {
		k.remove(s.Name)
		p = &proxy{}
		k.proxies[s.Name] = p
	} else {
		k.withdraw(p)
	}
	p.spec = s
	p.tier = min(s.Tier, policy.TopTier)
	p.capped = s.Capped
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
		p.removed = true
		delete(k.proxies, name)
	}
}

// withdraw takes p out of all lists and counts.
func (k *picker) withdraw(p *proxy) {
	for ; p.slots != nil; p.slots = p.slots.sibling {
		p.slots.unlink()
		k.slots--
	}
	for _, c := range k.classes {
		if c.matches(p) {
			c.count(p, -1)
		}
	}
	k.countAvailable(p.spec, -1)
}

func (k *picker) countAvailable(s *spec, n int) {
	if s.Available {
		k.available += n
		k.groupSizes.Add(s.groupKey, n)
	}
}

func (k *picker) offer(c *class, p *proxy) {
	if !c.matches(p) {
		return
	}
	c.count(p, 1)
	if !p.spec.Available {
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
	k.classes, k.slots = map[classKey]*class{}, 0
}

// class returns the class of a request. Building a new one takes time in proportion to the fleet.
func (k *picker) class(login *gatewayapi.Principal, client *Client) *class {
	key := classKey{login, client.Selector}
	c := k.classes[key]
	if c == nil {
		if len(k.classes) >= maxClasses || k.slots >= maxSlots {
			k.forgetClasses()
		}
		c = &class{login: login, filter: client.Filter, census: map[kind]int{}, exhausted: map[*proxy]struct{}{}}
		k.classes[key] = c
		for _, p := range k.proxies {
			k.offer(c, p)
		}
	}
	return c
}

// addLoad moves p to the end of the bucket for its new level in every class.
func (p *proxy) addLoad(n int) {
	p.load += n
	for s := p.slots; s != nil; s = s.sibling {
		s.unlink()
		s.link()
	}
}

// passedInPlace is how many proxies a pick passes over before it starts moving them to the end of their bucket.
const passedInPlace = 16

// class has the proxies that one login and selector match.
type class struct {
	login  *gatewayapi.Principal
	filter gatewayapi.Filter
	// lists have the available ones, by tier. One can be empty.
	lists []tierList
	// census counts all of them, and exhausted has those whose vendor's account is exhausted.
	census    map[kind]int
	exhausted map[*proxy]struct{}
}

func (c *class) matches(p *proxy) bool {
	return c.filter.Matches(&p.spec.Proxy) && c.login.Matches(&p.spec.Proxy)
}

// count adds p to the census if n is 1, and removes it if n is -1.
func (c *class) count(p *proxy, n int) {
	k := p.kind()
	c.census[k] += n
	if c.census[k] == 0 {
		delete(c.census, k)
	}
	if k.exhausted && n > 0 {
		c.exhausted[p] = struct{}{}
	} else {
		delete(c.exhausted, p)
	}
}

func (c *class) countIf(matches func(kind) bool) (total int) {
	for k, n := range c.census {
		if matches(k) {
			total += n
		}
	}
	return total
}

// tierList has the proxies of one class and tier, in circular lists that each have an empty slot as their head.
type tierList struct {
	// buckets have the uncapped proxies by level. None below lowest has an entry.
	buckets []*slot
	lowest  int
	// capped has those that only the operator can give out.
	capped *slot
}

// slot is the entry of one proxy in one class.
type slot struct {
	prev, next *slot
	proxy      *proxy
	class      *class
	sibling    *slot
}

func newHead() *slot {
	head := &slot{}
	head.prev, head.next = head, head
	return head
}

func (s *slot) link() {
	c, p := s.class, s.proxy
	for len(c.lists) <= int(p.tier) {
		c.lists = append(c.lists, tierList{capped: newHead()})
	}
	l := &c.lists[p.tier]
	if p.capped {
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

func (l *tierList) hasCapped() bool { return l.capped.next != l.capped }

// pick returns the first uncapped proxy for which usable is true, or nil. It takes one that is avoided for host only if no other is left.
func (l *tierList) pick(host string, now time.Time, usable func(*proxy) bool) (avoided *proxy) {
	passed := 0
	for level := l.lowest; level < len(l.buckets); level++ {
		head := l.buckets[level]
		if head.next == head && level == l.lowest {
			l.lowest++
		}
		for s := head.next; s != head; s = s.next {
			switch p := s.proxy; {
			case !usable(p):
			case !p.reputation.avoided(host, now):
				if passed > passedInPlace { // so that the next pick does not pass over them again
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

// members yields the available proxies of c in those tiers, in their order. The capped ones of each tier come last.
func (c *class) members(tiers policy.Tiers) iter.Seq[*proxy] {
	return func(yield func(*proxy) bool) {
		for _, l := range c.byTier(tiers) {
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

// byTier yields the lists of those tiers, the lowest first.
func (c *class) byTier(tiers policy.Tiers) iter.Seq2[policy.Tier, *tierList] {
	return func(yield func(policy.Tier, *tierList) bool) {
		for tier := policy.Tier(0); int(tier) < len(c.lists); tier++ {
			if tiers.Has(tier) && !yield(tier, &c.lists[tier]) {
				return
			}
		}
	}
}

func (c *class) isTop(tier policy.Tier) bool { return int(tier) == len(c.lists)-1 }
