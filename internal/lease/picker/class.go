package picker

import (
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Class says which proxies a query matches and how they are ordered.
type Class struct {
	// Namespaces restricts the query to these namespaces. Empty means all.
	Namespaces []string
	// Selector holds attributes that a proxy must all have.
	Selector map[string]string
	Prefer   Prefer
	// Schemes are those that the client can use.
	Schemes Schemes
	// Uncapped excludes proxies that have a cap.
	Uncapped bool
}

// Matches reports whether p belongs to the class, whatever its status.
func (c *Class) Matches(p *fleet.Proxy) bool {
	return (len(c.Namespaces) == 0 || slices.Contains(c.Namespaces, p.Key.Namespace)) && c.Schemes.contains(p.Endpoint.Scheme) &&
		(!c.Uncapped || p.Cap == 0) && p.Matches(c.Selector)
}

// Clone returns a copy that shares no memory with c.
func (c *Class) Clone() Class {
	return Class{Namespaces: slices.Clone(c.Namespaces), Selector: maps.Clone(c.Selector), Prefer: c.Prefer, Schemes: c.Schemes, Uncapped: c.Uncapped}
}

// ClassName returns a map key that identifies c. The order of the namespaces does not affect it.
func (p *Picker[T]) ClassName(c Class) string {
	p.writeName(&c, "")
	return string(p.name)
}

// writeName sets p.name to the name of the ranking for c and target. Names are unique because only the last part can contain NUL.
func (p *Picker[T]) writeName(c *Class, target string) {
	b := append(append(p.name[:0], '0'+byte(c.Schemes)), c.Prefer...)
	if c.Uncapped {
		b = append(b, '+')
	}
	p.keys = append(p.keys[:0], c.Namespaces...)
	slices.Sort(p.keys)
	for _, k := range p.keys {
		b = append(append(b, 0), k...)
	}
	b = append(b, 0) // an empty name ends the namespaces
	p.keys = p.keys[:0]
	for k := range c.Selector {
		p.keys = append(p.keys, k)
	}
	slices.Sort(p.keys)
	for _, k := range p.keys {
		b = append(append(b, 0), k...)
		b = append(append(b, 0), c.Selector[k]...)
	}
	if target != "" {
		b = append(append(b, 0, 0), target...)
	}
	p.name = b
}
