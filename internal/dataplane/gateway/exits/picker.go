package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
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
	groupSizes map[groupKey]int
}

type classKey struct {
	login    *gatewayapi.Principal
	selector string
}

func newPicker() picker {
	return picker{proxies: map[string]*proxy{}, classes: map[classKey]*class{}, groupSizes: map[groupKey]int{}}
}

// instance returns the proxy with that name, or nil if it is gone or has been replaced.
func (k *picker) instance(name, id string) *proxy {
	if p := k.proxies[name]; p != nil && p.spec.ID == id {
		return p
	}
	return nil
}

// put adds a proxy or replaces its state.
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
	if !s.Available {
		return
	}
	k.available += n
	k.groupSizes[s.groupKey()] += n
	if k.groupSizes[s.groupKey()] == 0 {
		delete(k.groupSizes, s.groupKey())
	}
}

// offer adds p to c if it belongs there.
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
		c = &class{login: login, filter: client.Filter, census: map[kind]int{}}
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
