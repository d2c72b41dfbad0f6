package gateway

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// passedInPlace is how many proxies a pick passes over before it starts moving them to the end of their bucket.
const passedInPlace = 16

// class has the available proxies that one login and selector match.
type class struct {
	login  *gatewayapi.Principal
	filter gatewayapi.Filter
	// rungs are by tier. One can be empty.
	rungs []rung
}

// rung has the proxies of one class and tier, in circular lists that each have an empty slot as their head.
type rung struct {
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
	for len(c.rungs) <= int(p.tier) {
		c.rungs = append(c.rungs, rung{capped: newHead()})
	}
	r := &c.rungs[p.tier]
	if p.capped {
		s.insertBefore(r.capped)
		return
	}
	rank := policy.Rank{Load: p.load}
	level := rank.Level()
	for len(r.buckets) <= level {
		r.buckets = append(r.buckets, newHead())
	}
	r.lowest = min(r.lowest, level)
	s.insertBefore(r.buckets[level])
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

func (r *rung) hasCapped() bool { return r.capped.next != r.capped }

// pick returns the first uncapped proxy for which usable is true, or nil. It takes one that is avoided for host only if no other is left.
func (r *rung) pick(host string, now time.Time, usable func(*proxy) bool) (avoided *proxy) {
	passed := 0
	for level := r.lowest; level < len(r.buckets); level++ {
		head := r.buckets[level]
		if head.next == head && level == r.lowest {
			r.lowest++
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

// members yields the proxies of c in those tiers, in their order. The capped ones of each tier come last.
func (c *class) members(tiers policy.Tiers) iter.Seq[*proxy] {
	return func(yield func(*proxy) bool) {
		for _, r := range c.ladder(tiers) {
			for _, head := range r.buckets[r.lowest:] {
				if !head.each(yield) {
					return
				}
			}
			if !r.capped.each(yield) {
				return
			}
		}
	}
}

// ladder yields the rungs of those tiers, the lowest first.
func (c *class) ladder(tiers policy.Tiers) iter.Seq2[policy.Tier, *rung] {
	return func(yield func(policy.Tier, *rung) bool) {
		for tier := policy.Tier(0); int(tier) < len(c.rungs); tier++ {
			if tiers.Has(tier) && !yield(tier, &c.rungs[tier]) {
				return
			}
		}
	}
}

func (c *class) isTop(tier policy.Tier) bool { return int(tier) == len(c.rungs)-1 }
