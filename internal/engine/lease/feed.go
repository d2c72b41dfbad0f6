package lease

import (
	"math/rand/v2"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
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
	unbans    []Unban
	spent     []SpentExit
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
	Unbans    []Unban
	Spent     []SpentExit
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
	for name := range l.roster.seats {
		f.proxies[name] = struct{}{}
	}
	for c := range l.cooldowns.byEnd.all() {
		f.cooldowns[c] = struct{}{}
	}
	for r := range l.leases.live.all() {
		if r.retired && slices.Contains(r.gateways, id) {
			f.retired = append(f.retired, Retired{ID: r.id})
		}
	}
	l.gateways.connect(id, now)
	l.feeds.all = append(l.feeds.all, f)
	return f
}

// Close stops collecting.
func (f *Feed) Close() {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.ledger.feeds.all = slices.DeleteFunc(f.ledger.feeds.all, func(other *Feed) bool { return other == f })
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
	out := Changes{Version: l.feeds.version, Retired: f.retired, Unbans: f.unbans, Spent: f.spent}
	for name := range f.proxies {
		if s := l.roster.seats[name]; s != nil {
			out.Proxies = append(out.Proxies, ProxyState{s.proxy, s.withdrawn()})
		} else {
			out.Removed = append(out.Removed, name)
		}
	}
	var active []CooldownState
	for c := range f.cooldowns {
		state := CooldownState{Owner: c.owner.id, Target: c.target}
		if c.ended() {
			out.Cooldowns = append(out.Cooldowns, state)
		} else {
			state.Banned, state.Left = c.result == ResultBanned, c.until.Sub(now)
			active = append(active, state)
		}
	}
	out.Cooldowns = append(out.Cooldowns, active...)
	f.proxies, f.cooldowns, f.retired = map[types.NamespacedName]struct{}{}, map[*cooldown]struct{}{}, nil
	f.unbans = nil
	f.spent = nil
	return out
}

// feedSet numbers the changes that gateways must learn, and passes them to the open feeds.
type feedSet struct {
	all []*Feed
	// version counts the changes. It starts at a random multiple of 2^40, because the epoch does not tell a gateway's versions from
	// those that it got from the last leader.
	version uint64
	// urgent is the version of the last change of a cooldown or session.
	urgent uint64
}

func newFeedSet() *feedSet {
	return &feedSet{version: rand.Uint64N(1<<23) << 40} //nolint:gosec // the version guards nothing
}

func (fs *feedSet) proxyChanged(name types.NamespacedName) {
	fs.version++
	for _, f := range fs.all {
		f.proxies[name] = struct{}{}
		f.ring()
	}
}

func (fs *feedSet) cooldownChanged(c *cooldown) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.cooldowns[c] = struct{}{}
		f.ring()
	}
}

// leaseRetired tells every gateway, not only the holders, because each must acknowledge the version.
func (fs *feedSet) leaseRetired(r Retired) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.retired = append(f.retired, r)
		f.ring()
	}
}

func (fs *feedSet) unbanned(u Unban) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.unbans = append(f.unbans, u)
		f.ring()
	}
}

func (fs *feedSet) exitSpent(e SpentExit) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.spent = append(f.spent, e)
		f.ring()
	}
}
