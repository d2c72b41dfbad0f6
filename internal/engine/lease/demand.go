package lease

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// Pool describes a pool of proxies that grows on demand. A request that the pool could serve may
// wait even if no proxy matches it yet.
type Pool struct {
	Key  types.NamespacedName
	Tier policy.Tier
	// Placements has the attributes that a new member would get, by the name of its placement.
	Placements map[string]map[string]string
	// Empty says that no member of the pool is Ready.
	Empty bool
	// Full says that the pool has reached its maximum size.
	Full bool
	// Encrypted says that new members have the scheme https.
	Encrypted bool
}

// Demand is the need for more members of a pool, beyond the leases and connections that its members
// already have.
type Demand struct {
	// Waiting counts the requests that wait now, plus the leases and connections that use a proxy
	// of a higher tier instead of this pool. Each of them counts for only one pool.
	Waiting int
	// LastRefused is the last time at which the pool was empty and a request that it could have
	// served was refused or went to a higher tier.
	LastRefused time.Time
	// Placements names the placements whose members could serve the request that has waited
	// longest. If no request waits, they are the placements for the requests that went to a higher
	// tier, or else for the last refused request.
	Placements []string
}

// pool is a Pool together with the last request that it could not serve.
type pool struct {
	Pool
	lastRefused time.Time
	// refusedFor names the placements that could have served the last refused request.
	refusedFor []string
	// woken says that OnDemand has been called since the last Observe.
	woken bool
}

// matches reports whether a member of the pool with the given attributes would match the class c.
func (p *pool) matches(c *picker.Class, attributes map[string]string) bool {
	scheme := proxyspec.HTTP
	if p.Encrypted {
		scheme = proxyspec.HTTPS
	}
	return c.Matches(&fleet.Proxy{
		Key:        p.Key,
		Endpoint:   fleet.Endpoint{Scheme: scheme},
		Attributes: attributes,
		Tier:       p.Tier,
	})
}

// serves reports whether the members of at least one of the pool's placements would match the class c.
func (p *pool) serves(c *picker.Class) bool {
	for _, attributes := range p.Placements {
		if p.matches(c, attributes) {
			return true
		}
	}
	return false
}

// serving returns the placements whose members would match c.
func (p *pool) serving(c *picker.Class) (names []string) {
	for name, attributes := range p.Placements {
		if p.matches(c, attributes) {
			names = append(names, name)
		}
	}
	return names
}

func (p *pool) group() fleet.Group {
	return fleet.Group{Namespace: p.Key.Namespace, Kind: fleet.GroupPool, Name: p.Key.Name}
}

func canGrow(p *pool) bool { return !p.Full }

// demandTable holds the pools that grow on demand. It attributes each request that is unserved, or
// that went to a higher tier, to one of these pools.
type demandTable struct {
	// onDemand is Options.OnDemand.
	onDemand func(types.NamespacedName)
	// blocked reports whether the site of a target has blocked a group.
	blocked func(fleet.Group, policy.Target) bool
	// pools are sorted by tier, and then by name.
	pools []*pool
}

func (t *demandTable) set(p Pool) {
	kept := cmp.Or(t.find(p.Key), &pool{})
	t.remove(p.Key)
	kept.Pool = p
	i, _ := slices.BinarySearchFunc(t.pools, kept, func(a, b *pool) int {
		return cmp.Or(cmp.Compare(a.Tier, b.Tier), strings.Compare(a.Key.Name, b.Key.Name),
			strings.Compare(a.Key.Namespace, b.Key.Namespace))
	})
	t.pools = slices.Insert(t.pools, i, kept)
}

func (t *demandTable) remove(key types.NamespacedName) {
	t.pools = slices.DeleteFunc(t.pools, func(p *pool) bool { return p.Key == key })
}

// find returns the pool under key, or nil.
func (t *demandTable) find(key types.NamespacedName) *pool {
	if i := slices.IndexFunc(t.pools, func(p *pool) bool { return p.Key == key }); i >= 0 {
		return t.pools[i]
	}
	return nil
}

// expects reports whether some pool could create a member that matches the class c.
func (t *demandTable) expects(c picker.Class) bool {
	return slices.ContainsFunc(t.pools, func(p *pool) bool { return p.serves(&c) })
}

// choose returns the first pool that is both eligible and preferred. If there is none, it returns
// the first eligible pool, or nil.
func (t *demandTable) choose(eligible, preferred func(*pool) bool) (first *pool) {
	for _, p := range t.pools {
		if !eligible(p) {
			continue
		}
		if preferred(p) {
			return p
		}
		first = cmp.Or(first, p)
	}
	return first
}

// poolForWaiting returns the pool for which the waiting requests n count as demand, or nil.
func (t *demandTable) poolForWaiting(n *need) *pool {
	serves := func(p *pool) bool { return p.serves(&n.class) }
	return t.choose(serves, func(p *pool) bool { return canGrow(p) && !t.blocked(p.group(), n.target) })
}

// poolForMove returns the pool of a lower tier for which m, traffic on a higher tier, counts as
// demand, or nil. It skips a pool that the site has blocked, because more members would not help.
func (t *demandTable) poolForMove(m *move) *pool {
	return t.choose(func(p *pool) bool {
		return p.Tier < m.tier && p.serves(&m.class) && !t.blocked(p.group(), m.target)
	}, canGrow)
}

// noteWaiting wakes the pool that could serve the waiting request n.
func (t *demandTable) noteWaiting(n need) {
	if p := t.poolForWaiting(&n); p != nil {
		t.wake(p)
	}
}

// noteRefused tells an empty pool that could serve the class c that a request of that class has
// been refused.
func (t *demandTable) noteRefused(c picker.Class, now time.Time) {
	if i := slices.IndexFunc(t.pools, func(p *pool) bool { return p.Empty && p.serves(&c) }); i >= 0 {
		t.missed(t.pools[i], &c, now)
	}
}

// noteMove reports whether m, traffic that went to a higher tier, counts as demand for a pool. If
// that pool is empty, noteMove also records the demand and wakes the pool, because m may be over
// before the next Observe.
func (t *demandTable) noteMove(m *move, now time.Time) bool {
	p := t.poolForMove(m)
	if p != nil && p.Empty {
		t.missed(p, &m.class, now)
	}
	return p != nil
}

// missed records that p could not serve a request of class c because it is empty.
func (t *demandTable) missed(p *pool, c *picker.Class, now time.Time) {
	p.lastRefused = now
	p.refusedFor = p.serving(c)
	t.wake(p)
}

func (t *demandTable) wake(p *pool) {
	if !p.woken && !p.Full && t.onDemand != nil {
		p.woken = true
		t.onDemand(p.Key)
	}
}

// observe returns the demand on the pool under key, and the groups of requests that make up this
// demand, with the waiting requests first. After the call, further demand wakes the pool again.
func (t *demandTable) observe(
	key types.NamespacedName, waiting *lines, moves iter.Seq[*move],
) (demand Demand, own []need) {
	p := t.find(key)
	if p == nil {
		return Demand{}, nil
	}

	p.woken = false
	own = append(t.waitingFor(p, waiting), t.movedFrom(p, moves)...)
	demand.LastRefused = p.lastRefused
	for i := range own {
		demand.Waiting += own[i].count
	}

	if len(own) > 0 {
		demand.Placements = p.serving(&own[0].class)
	} else if p.Empty {
		demand.Placements = p.refusedFor
	}
	return demand, own
}

// waitingFor returns the groups of waiting requests that count as demand for p, with the oldest first.
func (t *demandTable) waitingFor(p *pool, waiting *lines) (needs []need) {
	var served []*line
	for _, g := range waiting.groups {
		if p.serves(&g.class) {
			served = slices.AppendSeq(served, maps.Values(g.lines))
		}
	}

	slices.SortFunc(served, func(a, b *line) int { return cmp.Compare(a.first, b.first) })
	for _, ln := range served {
		if n := (need{ln.group.class, ln.target, ln.queue.Len()}); t.poolForWaiting(&n) == p {
			needs = append(needs, n)
		}
	}
	return needs
}

// movedFrom returns the groups of requests that went to a higher tier and count as demand for p,
// with the largest group first.
func (t *demandTable) movedFrom(p *pool, moves iter.Seq[*move]) (needs []need) {
	for m := range moves {
		if p.serves(&m.class) && t.poolForMove(m) == p {
			needs = append(needs, m.need)
		}
	}

	slices.SortFunc(needs, func(a, b need) int {
		return cmp.Or(cmp.Compare(b.count, a.count), strings.Compare(a.target.Host, b.target.Host))
	})
	return needs
}
