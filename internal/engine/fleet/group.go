package fleet

import "strings"

// GroupKind says what the proxies of a Group have in common.
type GroupKind string

// These are the kinds of Group: the members of a pool, the entries of an imported list, and a
// single proxy.
const (
	GroupPool   GroupKind = "pool"
	GroupSource GroupKind = "source"
	GroupProxy  GroupKind = "proxy"
)

// Group is a pool, an imported source or a single proxy. A site that blocks several addresses of a
// group probably blocks all of them.
type Group struct {
	Namespace string
	Kind      GroupKind
	Name      string
}

// ID returns kind/name, which is unique within the namespace.
func (g Group) ID() string { return string(g.Kind) + "/" + g.Name }

// GroupWithID returns the group of a namespace that has that ID.
func GroupWithID(namespace, id string) Group {
	kind, name, _ := strings.Cut(id, "/")
	return Group{namespace, GroupKind(kind), name}
}

// Group returns the group that p belongs to.
func (p *Proxy) Group() Group {
	switch {
	case p.Pool != "":
		return Group{p.Key.Namespace, GroupPool, p.Pool}
	case p.Source != "":
		return Group{p.Key.Namespace, GroupSource, p.Source}
	}
	return Group{p.Key.Namespace, GroupProxy, p.Key.Name}
}
