package gateway

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
)

const (
	// Beyond these bounds all classes are dropped, and rebuilt as they are used. A slot takes 48 bytes.
	maxClasses, maxSlots = 1024, 200_000
	// passedInPlace is how many proxies a pick passes over before it starts moving them to the end of their bucket.
	passedInPlace = 16
)

// picker is an index of the uncapped proxies in the order of policy.PreferRotation, and finds the first in constant time. For each class
// of requests, it keeps the matching proxies in one list per level. A proxy joins a list at its end whenever a use begins or ends.
type picker struct {
	proxies map[string]*proxy
	classes map[classKey]*class
	slots   int
	// groupSizes counts the available proxies of each group.
	groupSizes map[groupKey]int
	// exhausted counts the proxies whose vendor's account is exhausted.
	exhausted int
}

// proxy is one instance. It outlives its entry in the view while connections use it.
type proxy struct {
	// first is its entry in one class, which saves a cache miss per pick. slots chains the entries in all classes.
	first slot
	slots *slot
	load  int
	// owners stand for the proxy and its exits.
	owners     [3]owner
	spec       *spec
	reputation reputation
	removed    bool
	// joined is when the proxy first became available, or zero.
	joined time.Time
	// ids gives out the gateway's own exits of a rotating proxy.
	ids rotating.Sequence
}

type classKey struct {
	login    *gatewayapi.Principal
	selector string
}

type class struct {
	login  *gatewayapi.Principal
	filter gatewayapi.Filter
	// buckets are circular lists by level, each with an empty slot as its head. None below lowest has an entry.
	buckets []*slot
	lowest  int
}

type slot struct {
	prev, next *slot
	proxy      *proxy
	class      *class
	sibling    *slot
}

func newPicker() picker {
	return picker{proxies: map[string]*proxy{}, classes: map[classKey]*class{}, groupSizes: map[groupKey]int{}}
}

// put adds a proxy or replaces its state.
func (k *picker) put(s *spec) {
	p := k.proxies[s.Name]
	if p == nil || p.spec.ID != s.ID {
		k.remove(s.Name)
		p = &proxy{}
		k.proxies[s.Name] = p
	}
	k.leaveClasses(p)
	k.countMember(p.spec, -1)
	k.countMember(s, 1)
	p.spec = s
	p.owners = [3]owner{ownerOf(s.ID)}
	for i, exit := range s.Exits[:min(len(s.Exits), 2)] {
		p.owners[1+i] = ownerOf(exit)
	}
	for _, c := range k.classes {
		k.offer(c, p)
	}
}

func (k *picker) remove(name string) {
	if p := k.proxies[name]; p != nil {
		k.leaveClasses(p)
		k.countMember(p.spec, -1)
		p.removed = true
		delete(k.proxies, name)
	}
}

func (k *picker) countMember(s *spec, n int) {
	if s != nil && s.Exhausted != "" {
		k.exhausted += n
	}
	if s == nil || !s.Available {
		return
	}
	k.groupSizes[s.groupKey()] += n
	if k.groupSizes[s.groupKey()] == 0 {
		delete(k.groupSizes, s.groupKey())
	}
}

func (k *picker) leaveClasses(p *proxy) {
	for ; p.slots != nil; p.slots = p.slots.sibling {
		p.slots.unlink()
		k.slots--
	}
}

// offer adds p to c if it belongs there.
func (k *picker) offer(c *class, p *proxy) {
	if s := &p.spec.Proxy; s.Available && !s.Capped && c.filter.Matches(s) && c.login.Matches(s) {
		entry := &p.first
		if p.slots != nil {
			entry = new(slot)
		}
		*entry = slot{proxy: p, class: c, sibling: p.slots}
		p.slots = entry
		entry.link()
		k.slots++
	}
}

func (k *picker) forgetClasses() {
	for _, p := range k.proxies {
		p.slots = nil
	}
	k.classes, k.slots = map[classKey]*class{}, 0
}

// class returns the class of a request. Building a new one takes time in proportion to the fleet.
func (k *picker) class(login *gatewayapi.Principal, p *parameters) *class {
	key := classKey{login, p.selector}
	c := k.classes[key]
	if c == nil {
		if len(k.classes) >= maxClasses || k.slots >= maxSlots {
			k.forgetClasses()
		}
		c = &class{login: login, filter: p.filter}
		k.classes[key] = c
		for _, p := range k.proxies {
			k.offer(c, p)
		}
	}
	return c
}

// pick returns the first proxy for which usable is true, or nil. It takes one that is avoided for host only if no other is left.
func (c *class) pick(host string, now time.Time, usable func(*proxy) bool) (avoided *proxy) {
	passed := 0
	for level := c.lowest; level < len(c.buckets); level++ {
		head := c.buckets[level]
		if head.next == head && level == c.lowest {
			c.lowest++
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

// all yields the proxies of c in their order.
func (c *class) all() iter.Seq[*proxy] {
	return func(yield func(*proxy) bool) {
		for _, head := range c.buckets[c.lowest:] {
			for s := head.next; s != head; s = s.next {
				if !yield(s.proxy) {
					return
				}
			}
		}
	}
}

// addLoad moves p to the end of the bucket for its new level in every class.
func (p *proxy) addLoad(n int) {
	p.load += n
	for s := p.slots; s != nil; s = s.sibling {
		s.unlink()
		s.link()
	}
}

func (s *slot) link() {
	rank := policy.Rank{Load: s.proxy.load}
	c, level := s.class, rank.Level()
	for len(c.buckets) <= level {
		head := &slot{}
		head.prev, head.next = head, head
		c.buckets = append(c.buckets, head)
	}
	c.lowest = min(c.lowest, level)
	s.insertBefore(c.buckets[level])
}

func (s *slot) insertBefore(next *slot) {
	s.prev, s.next = next.prev, next
	s.prev.next, next.prev = s, s
}

func (s *slot) unlink() { s.prev.next, s.next.prev = s.next, s.prev }
