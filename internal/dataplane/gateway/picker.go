package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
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
	// tier and capped repeat the spec, for the same reason.
	tier   policy.Tier
	capped bool
	// owners stand for the proxy and its exits.
	owners [3]owner
	spec   *spec
	// purses are the Budgets that cover the proxy, and till prices its traffic.
	purses     []*purse
	till       money.Till
	reputation reputation
	removed    bool
	// joined is when the proxy first became available, or zero.
	joined time.Time
	// ids gives out the gateway's own exits of a rotating proxy.
	ids rotating.Sequence
	// stock is nil before the first tunnel that could have used a spare.
	stock *stock
}

type classKey struct {
	login    *gatewayapi.Principal
	selector string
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
	p.tier = min(s.Tier, policy.TopTier)
	p.capped = s.Capped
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
	if s := &p.spec.Proxy; s.Available && c.filter.Matches(s) && c.login.Matches(s) {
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

// addLoad moves p to the end of the bucket for its new level in every class.
func (p *proxy) addLoad(n int) {
	p.load += n
	for s := p.slots; s != nil; s = s.sibling {
		s.unlink()
		s.link()
	}
}
