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
	// Placements has the attributes that a new member would get in each place where the pool can
	// create one, by the name of that placement.
	Placements map[string]map[string]string
	// Empty says that no member of the pool is Ready.
	Empty bool
	// Full says that the pool's desired size has reached its maximum.
	Full bool
	// Encrypted says that the pool's new members are reached with the proxy scheme https.
	Encrypted bool
}

// Demand is the need for more members of a pool, beyond the leases and connections that its members
// already have.
type Demand struct {
	// Waiting counts the requests that wait now, plus the leases and connections that use a proxy
	// of a higher, more expensive tier instead of this pool. Each of them counts for only one pool.
	Waiting int
	// LastRefused is the last time at which the pool had no Ready member, and a request that it
	// could have served was refused or went to a more expensive tier.
	LastRefused time.Time
	// Placements names the pool's placements (the places where it can create members) that could
	// serve the request that has waited longest. If no request waits, they are the placements for
	// the requests that went to a more expensive tier, or else for the last refused request.
	Placements []string
}

// pool is a Pool together with the last request that it could not serve.
type pool struct {
	Pool
	lastRefused time.Time
	// refusedFor names the pool's placements whose members could have served the last request that
	// found the pool empty.
	refusedFor []string
	// woken says that Options.OnDemand has been called for this pool since the last Ledger.Observe
	// of it.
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

// serving returns the names of the pool's placements (the places where it can create members) whose
// members would match the class of requests c.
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
// that went to a more expensive tier, to one of these pools.
type demandTable struct {
	// onDemand is Options.OnDemand, which asks a pool to grow.
	onDemand func(types.NamespacedName)
	// blocked reports whether the site of a target refuses every exit of a group of proxies.
	blocked func(fleet.Group, policy.Target) bool
	// pools are sorted by cost tier, with the cheapest first, and then by name.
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

// poolForMove returns the pool of a cheaper tier for which m, traffic on a more expensive tier, counts
// as demand, or nil. It skips a pool that the site has blocked, because more members would not help.
func (t *demandTable) poolForMove(m *move) *pool {
	return t.choose(func(p *pool) bool {
		return p.Tier < m.tier && p.serves(&m.class) && !t.blocked(p.group(), m.target)
	}, canGrow)
}

// noteWaiting asks the pool that could serve the waiting request n to grow.
func (t *demandTable) noteWaiting(n need) {
	if p := t.poolForWaiting(&n); p != nil {
		t.wake(p)
	}
}

// noteRefused records the refusal of a request of the class c as demand for the first empty pool
// that could have served it.
func (t *demandTable) noteRefused(c picker.Class, now time.Time) {
	if i := slices.IndexFunc(t.pools, func(p *pool) bool { return p.Empty && p.serves(&c) }); i >= 0 {
		t.missed(t.pools[i], &c, now)
	}
}

// noteMove reports whether m, traffic that went to a more expensive tier, counts as demand for a
// pool. If that pool is empty, noteMove also records the demand and asks the pool to grow, because
// the traffic may be over before the next Ledger.Observe.
func (t *demandTable) noteMove(m *move, now time.Time) bool {
	p := t.poolForMove(m)
	if p != nil && p.Empty {
		t.missed(p, &m.class, now)
	}
	return p != nil
}

// missed records that the pool p could not serve a request of class c because the pool is empty,
// and asks the pool to grow.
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
// demand, with the waiting requests first. It also resets the pool's woken flag, so that further
// demand calls Options.OnDemand again.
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

// movedFrom returns the groups of requests that went to a more expensive tier and count as demand
// for the pool p, with the largest group first.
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
