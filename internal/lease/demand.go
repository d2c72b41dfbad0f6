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

// maxLinesChecked bounds the lines of waiting requests that are compared with every member of a pool while the lock is held.
const maxLinesChecked = 16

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

// Use is what the ledger knows of one member of a pool.
type Use struct {
	// Load counts its leases, and the gateway connections that have none.
	Load int
	// LastUsed is when it last got a lease or carried gateway traffic.
	LastUsed time.Time
	// Bans counts the banned reports within the cooldown window, once per lease.
	Bans int
	// ExitBannedSince is the start of the oldest ban of its exit that was reported on another proxy, or zero.
	ExitBannedSince time.Time
	// Unusable says that it cannot serve waiting requests, because of a cooldown or its attributes.
	Unusable bool
}

// pool is guarded by the ledger's mutex.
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
		if member.Attributes = attributes; c.Matches(&member) {
			names = append(names, name)
		}
	}
	return names
}

// SetPool adds or updates a pool that grows on demand. p must not be changed afterwards.
func (l *Ledger) SetPool(p Pool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, found := l.findPool(p.Key)
	if !found {
		l.pools = slices.Insert(l.pools, i, &pool{})
	}
	l.pools[i].Pool = p
}

// RemovePool forgets the pool under key, if there is one.
func (l *Ledger) RemovePool(key types.NamespacedName) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := l.findPool(key); found {
		l.pools = slices.Delete(l.pools, i, i+1)
	}
}

func (l *Ledger) findPool(key types.NamespacedName) (int, bool) {
	return slices.BinarySearchFunc(l.pools, key, func(p *pool, key types.NamespacedName) int {
		return cmp.Or(strings.Compare(p.Key.Name, key.Name), strings.Compare(p.Key.Namespace, key.Namespace))
	})
}

// poolFor returns the first pool that could serve c and is preferred, or else the first that could serve c. l.mu is held.
func (l *Ledger) poolFor(c picker.Class, preferred func(*pool) bool) (first *pool) {
	for _, p := range l.pools {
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

func canGrow(p *pool) bool { return !p.Full }

// noteUnserved tells the pool that could serve req, which waits or has been refused. l.mu is held.
func (l *Ledger) noteUnserved(req *Request, waits bool, now time.Time) {
	if len(l.pools) == 0 {
		return
	}
	var p *pool
	if c := req.class(); waits {
		p = l.poolFor(c, canGrow)
	} else if p = l.poolFor(c, func(p *pool) bool { return p.Empty }); p != nil && p.Empty {
		p.lastRefused, p.refusedFor = now, p.serving(c)
	} else {
		return
	}
	if p != nil && !p.woken && !p.Full && l.o.OnDemand != nil {
		p.woken = true
		l.o.OnDemand(p.Key)
	}
}

// Observe returns the demand on the pool under key and the use of each named member, all as of one instant. A pool that SetPool has
// not added has no demand.
func (l *Ledger) Observe(key types.NamespacedName, members []string) (Demand, []Use) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	seats, uses := make([]*seat, len(members)), make([]Use, len(members))
	for i, name := range members {
		if seats[i] = l.seats[types.NamespacedName{Namespace: key.Namespace, Name: name}]; seats[i] != nil {
			uses[i] = l.useOf(seats[i], now)
		}
	}
	i, found := l.findPool(key)
	if !found {
		return Demand{}, uses
	}
	p := l.pools[i]
	p.woken = false
	demand := Demand{LastRefused: p.lastRefused}
	lines := l.linesOf(p)
	if len(lines) > 0 {
		demand.Placements = p.serving(lines[0].group.class)
	} else if p.Empty {
		demand.Placements = p.refusedFor
	}
	for n, ln := range lines {
		demand.Waiting += ln.queue.Len()
		for i, s := range seats {
			if n >= maxLinesChecked {
				break
			}
			if s != nil && (!ln.group.class.Matches(s.proxy) || s.cooled(standing{}, ln.target, now).hindrance != hindranceNone) {
				uses[i].Unusable = true
			}
		}
	}
	return demand, uses
}

// linesOf returns the lines of the waiting requests that count for p, the oldest first. l.mu is held.
func (l *Ledger) linesOf(p *pool) (lines []*line) {
	for _, g := range l.queue.lines.groups {
		if len(p.serving(g.class)) > 0 && l.poolFor(g.class, canGrow) == p {
			lines = slices.AppendSeq(lines, maps.Values(g.lines))
		}
	}
	slices.SortFunc(lines, func(a, b *line) int { return cmp.Compare(a.first, b.first) })
	return lines
}

func (l *Ledger) useOf(s *seat, now time.Time) Use {
	use := Use{Load: s.live, LastUsed: s.lastUsed, ExitBannedSince: s.exitBannedSince()}
	if s.account != nil {
		use.Bans = s.account.bansAfter(now.Add(-l.o.CooldownWindow))
	}
	for _, g := range l.gateways {
		if now.Sub(g.seen) <= gatewaySilence && len(g.unleased) > 0 {
			use.Load += g.unleased[s.key.ID()]
		}
	}
	return use
}
