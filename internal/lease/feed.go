package lease

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Feed collects what one gateway must learn. Several changes of one thing between two calls of Take are one, so a slow gateway
// never blocks the ledger. The ledger's mutex guards it.
type Feed struct {
	ledger    *Ledger
	gateway   string
	ready     chan struct{}
	proxies   map[types.NamespacedName]struct{}
	cooldowns map[*cooldown]struct{}
	retired   []Retired
}

// Changes are the current states of what has changed.
type Changes struct {
	// Version is what the gateway reports once it has applied them.
	Version uint64
	Proxies []ProxyState
	Removed []types.NamespacedName
	// Cooldowns has those that have ended first.
	Cooldowns []CooldownState
	Retired   []Retired
}

// ProxyState is a proxy with what the ledger adds to it.
type ProxyState struct {
	*fleet.Proxy
	Withdrawn bool
}

// CooldownState is one cooldown. Owner is a fleet.LeaseKey.ID or a fleet.ExitKey as text. Left is 0 if it has ended.
type CooldownState struct {
	Owner, Target string
	Banned        bool
	Left          time.Duration
}

// Retired names a lease that must not be used for new connections. Cut asks to close the open ones.
type Retired struct {
	ID  string
	Cut bool
}

// Follow returns a feed for a gateway, whose first Take returns everything. It must be closed.
func (l *Ledger) Follow(id string) *Feed {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	f := &Feed{ledger: l, gateway: id, ready: make(chan struct{}, 1), proxies: map[types.NamespacedName]struct{}{}, cooldowns: map[*cooldown]struct{}{}}
	for name := range l.seats {
		f.proxies[name] = struct{}{}
	}
	for _, e := range l.cooling.entries {
		f.cooldowns[e.item] = struct{}{}
	}
	for _, e := range l.live.entries {
		if r := e.item; r.retired && slices.Contains(r.gateways, id) {
			f.retired = append(f.retired, Retired{ID: r.id})
		}
	}
	maps.DeleteFunc(l.gateways, func(_ string, g *gateway) bool { return now.Sub(g.seen) > gatewaySilence })
	if l.gateways[id] == nil {
		l.gateways[id] = &gateway{seen: now}
	}
	l.feeds = append(l.feeds, f)
	return f
}

// Close stops collecting.
func (f *Feed) Close() {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.ledger.feeds = slices.DeleteFunc(f.ledger.feeds, func(other *Feed) bool { return other == f })
}

// Ready receives a value when there may be something to Take.
func (f *Feed) Ready() <-chan struct{} { return f.ready }

func (f *Feed) ring() {
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

// Take returns the changes since the last call.
func (f *Feed) Take() Changes {
	l := f.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	out := Changes{Version: l.version, Retired: f.retired}
	for name := range f.proxies {
		if s := l.seats[name]; s != nil {
			out.Proxies = append(out.Proxies, ProxyState{s.proxy, s.account != nil && s.account.withdrawn})
		} else {
			out.Removed = append(out.Removed, name)
		}
	}
	var active []CooldownState
	for c := range f.cooldowns {
		if state := (CooldownState{Owner: c.owner.id, Target: c.target}); c.owner.byTarget.get(c.target) != c {
			out.Cooldowns = append(out.Cooldowns, state)
		} else {
			state.Banned, state.Left = c.result == ResultBanned, c.until.Sub(now)
			active = append(active, state)
		}
	}
	out.Cooldowns = append(out.Cooldowns, active...)
	f.proxies, f.cooldowns, f.retired = map[types.NamespacedName]struct{}{}, map[*cooldown]struct{}{}, nil
	return out
}

func (l *Ledger) noteProxy(name types.NamespacedName) {
	l.version++
	for _, f := range l.feeds {
		f.proxies[name] = struct{}{}
		f.ring()
	}
}

func (l *Ledger) noteUrgent() {
	l.version++
	l.urgent = l.version
}

func (l *Ledger) noteCooldown(c *cooldown) {
	l.noteUrgent()
	for _, f := range l.feeds {
		f.cooldowns[c] = struct{}{}
		f.ring()
	}
}
