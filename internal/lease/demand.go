package lease

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/picker"
)

// Pool is a pool that grows on demand. Requests that it could serve may wait even if no proxy matches them yet.
type Pool struct {
	Key types.NamespacedName
	// Placements has the attributes that a new member would get, by the name of its placement.
	Placements map[string]map[string]string
	// Empty says that no member is Ready, and Full that the pool has its largest size.
	Empty, Full bool
}

// Demand is what requests want from a pool beyond the leases and connections of its members.
type Demand struct {
	// Waiting counts the requests that wait now. Each counts for one pool.
	Waiting int
	// LastRefused is when a request that the pool could have served was last turned away while the pool was empty.
	LastRefused time.Time
	// Placements are those whose members could serve the request that has waited longest, or else the last refused one.
	Placements []string
}

// pool is a Pool with the requests that it has turned away.
type pool struct {
	Pool
	lastRefused time.Time
	// refusedFor are the placements that could have served that request.
	refusedFor []string
	// woken says that OnDemand has been called since the last Observe.
	woken bool
}

// serving returns the placements whose members would match c.
func (p *pool) serving(c picker.Class) (names []string) {
	member := fleet.Proxy{Key: p.Key, Endpoint: fleet.Endpoint{Scheme: upstream.HTTP}}
	for name, attributes := range p.Placements {
		member.Attributes = attributes
		if c.Matches(&member) {
			names = append(names, name)
		}
	}
	return names
}

func canGrow(p *pool) bool { return !p.Full }
func isEmpty(p *pool) bool { return p.Empty }

// demandTable has the pools that grow on demand, and assigns each unserved request to one of them.
type demandTable struct {
	// onDemand is Options.OnDemand.
	onDemand func(types.NamespacedName)
	// pools are sorted by name.
	pools []*pool
}

func (t *demandTable) set(p Pool) {
	i, found := t.search(p.Key)
	if !found {
		t.pools = slices.Insert(t.pools, i, &pool{})
	}
	t.pools[i].Pool = p
}

func (t *demandTable) remove(key types.NamespacedName) {
	if i, found := t.search(key); found {
		t.pools = slices.Delete(t.pools, i, i+1)
	}
}

func (t *demandTable) search(key types.NamespacedName) (int, bool) {
	return slices.BinarySearchFunc(t.pools, key, func(p *pool, key types.NamespacedName) int {
		return cmp.Or(strings.Compare(p.Key.Name, key.Name), strings.Compare(p.Key.Namespace, key.Namespace))
	})
}

// poolFor returns the first pool that could serve c and is preferred, or else the first that could serve c.
func (t *demandTable) poolFor(c picker.Class, preferred func(*pool) bool) (first *pool) {
	for _, p := range t.pools {
		if len(p.serving(c)) == 0 {
			continue
		}
		if preferred(p) {
			return p
		}
		first = cmp.Or(first, p)
	}
	return first
}

// noteWaiting tells the pool that could serve c that a request waits for it.
func (t *demandTable) noteWaiting(c picker.Class) {
	if p := t.poolFor(c, canGrow); p != nil {
		t.wake(p)
	}
}

// noteRefused tells an empty pool that could serve c that a request has been turned away.
func (t *demandTable) noteRefused(c picker.Class, now time.Time) {
	if p := t.poolFor(c, isEmpty); p != nil && p.Empty {
		p.lastRefused = now
		p.refusedFor = p.serving(c)
		t.wake(p)
	}
}

func (t *demandTable) wake(p *pool) {
	if !p.woken && !p.Full && t.onDemand != nil {
		p.woken = true
		t.onDemand(p.Key)
	}
}

// observe returns the demand on the pool under key, and the lines of waiting requests that count for it, the oldest first. Further
// demand wakes the pool again.
func (t *demandTable) observe(key types.NamespacedName, waiting *lines) (demand Demand, own []*line) {
	i, found := t.search(key)
	if !found {
		return Demand{}, nil
	}
	p := t.pools[i]
	p.woken = false
	for _, g := range waiting.groups {
		if len(p.serving(g.class)) > 0 && t.poolFor(g.class, canGrow) == p {
			own = slices.AppendSeq(own, maps.Values(g.lines))
		}
	}
	slices.SortFunc(own, func(a, b *line) int { return cmp.Compare(a.first, b.first) })
	demand.LastRefused = p.lastRefused
	for _, ln := range own {
		demand.Waiting += ln.queue.Len()
	}
	if len(own) > 0 {
		demand.Placements = p.serving(own[0].group.class)
	} else if p.Empty {
		demand.Placements = p.refusedFor
	}
	return demand, own
}
