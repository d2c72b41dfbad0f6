package exits

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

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
	switch {
	case !k.exhausted:
	case n < 0:
		delete(c.exhausted, p)
	case c.exhausted == nil:
		c.exhausted = map[*proxy]struct{}{p: {}}
	default:
		c.exhausted[p] = struct{}{}
	}
}

// countIf returns how many proxies of c are of a kind that matches.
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

// each passes the proxies of the list with the head s to yield, and reports whether that has accepted all.
func (s *slot) each(yield func(*proxy) bool) bool {
	for entry := s.next; entry != s; entry = entry.next {
		if !yield(entry.proxy) {
			return false
		}
	}
	return true
}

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
			for _, head := range l.buckets[l.lowest:] {
				if !head.each(yield) {
					return
				}
			}
			if !l.capped.each(yield) {
				return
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
