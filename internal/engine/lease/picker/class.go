package picker

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// noTarget is the target of a ranking that all targets share.
var noTarget policy.Target

// Class says which proxies a query matches and how they are ordered.
type Class struct {
	policy.Filter
	Prefer policy.Prefer
	// Schemes are the proxy schemes that the client can use.
	Schemes Schemes
	// Uncapped excludes the proxies that have a cap on their concurrent leases.
	Uncapped bool
	// ForSession excludes the proxies that change their exit by themselves, and so cannot keep a
	// session.
	ForSession bool
	// Bars exclude proxies because of what they cost.
	Bars policy.Bars
	// PerRequest includes the proxies that have a price per request.
	PerRequest bool
}

// Matches reports whether p belongs to the class, whatever its status.
func (c *Class) Matches(p *fleet.Proxy) bool {
	return c.Schemes.contains(p.Endpoint.Scheme) && (!c.Uncapped || p.Cap == 0) &&
		(!c.ForSession || p.Rotating.KeepsSessions()) &&
		(c.PerRequest || p.Price.PerRequest == 0) && p.Passes(c.Filter) && p.Clears(c.Bars)
}

// Clone returns a copy that shares no memory with c, except for c.Bars, which are never modified.
func (c *Class) Clone() Class {
	filter := policy.Filter{
		Namespaces: slices.Clone(c.Namespaces),
		Selector:   maps.Clone(c.Selector),
		StatedOnly: c.StatedOnly,
	}
	return Class{
		Filter:     filter,
		Prefer:     c.Prefer,
		Schemes:    c.Schemes,
		Uncapped:   c.Uncapped,
		ForSession: c.ForSession,
		Bars:       c.Bars,
		PerRequest: c.PerRequest,
	}
}

// ClassName returns a map key that identifies the class of queries c. The order of c's namespaces
// does not affect it.
func (p *Picker[T]) ClassName(c Class) string {
	p.writeName(&c, noTarget)
	return string(p.name)
}

// writeName sets p.name to the cache key of the ranking for c and target. The keys are unambiguous
// because NUL separates the parts after c.Bars, and none of these parts contains NUL.
func (p *Picker[T]) writeName(c *Class, target policy.Target) {
	b := append(append(p.name[:0], '0'+byte(c.Schemes)), c.Prefer...)
	if c.Uncapped {
		b = append(b, '+')
	}
	if c.ForSession {
		b = append(b, '=')
	}
	if c.PerRequest {
		b = append(b, '$')
	}
	if c.StatedOnly {
		b = append(b, '#')
	}

	for i := range c.Bars {
		b = p.appendBar(b, &c.Bars[i])
	}
	p.keys = append(p.keys[:0], c.Namespaces...)
	slices.Sort(p.keys)
	for _, k := range p.keys {
		b = append(append(b, 0), k...)
	}

	b = append(b, 0) // an empty name ends the namespaces
	for _, k := range p.sortedKeys(c.Selector) {
		b = append(append(b, 0), k...)
		b = append(append(b, 0), c.Selector[k]...)
	}

	if target != noTarget {
		b = append(append(b, 0, 0), target.Host...)
		b = append(append(b, 0), target.Site...)
	}
	p.name = b
}

// appendBar appends the encoding of bar to b, which is a ranking's cache key.
func (p *Picker[T]) appendBar(b []byte, bar *policy.Bar) []byte {
	b = binary.AppendUvarint(append(b, '!'), uint64(bar.Tiers))
	b = appendCounted(b, bar.Namespace)
	b = binary.AppendUvarint(b, uint64(len(bar.Selector)))
	for _, k := range p.sortedKeys(bar.Selector) {
		b = appendCounted(appendCounted(b, k), bar.Selector[k])
	}
	return b
}

func appendCounted(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// sortedKeys returns the keys of selector in a buffer that the next call overwrites.
func (p *Picker[T]) sortedKeys(selector map[string]string) []string {
	p.keys = p.keys[:0]
	for k := range selector {
		p.keys = append(p.keys, k)
	}
	slices.Sort(p.keys)
	return p.keys
}
