package lease

import (
	"math/rand/v2"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Feed collects the changes that one gateway has not been sent yet. Several changes of the same
// proxy or cooldown between two calls of Take are merged, so a slow gateway never blocks the
// ledger. The ledger's mutex guards the Feed.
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

// Changes holds the current state of everything that has changed since a gateway's last Feed.Take.
type Changes struct {
	// Version is the number that the gateway reports back once it has applied these changes.
	Version uint64
	Proxies []ProxyState
	Removed []types.NamespacedName
	// Cooldowns lists the changed cooldowns, with the ended cooldowns before the active ones.
	Cooldowns []CooldownState
	Retired   []Retired
	Unbans    []Unban
	Spent     []SpentExit
}

// ProxyState is a proxy of the fleet, together with whether the ledger has withdrawn it.
type ProxyState struct {
	*fleet.Proxy
	Withdrawn bool
}

// CooldownState describes one cooldown to a gateway. Owner is a fleet.LeaseKey.ID, or a
// fleet.ExitKey as text. Left is the remaining time, or 0 if the cooldown has ended.
type CooldownState struct {
	Owner  string
	Target string
	Banned bool
	Left   time.Duration
}

// Retired names a lease that a gateway must not use for new connections. Cut asks the gateway to
// close the lease's open connections too.
type Retired struct {
	ID  string
	Cut bool
}

// Follow returns a new Feed for the gateway id. Its first Take returns the complete state. The
// caller must close the Feed.
func (l *Ledger) Follow(id string) *Feed {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	f := &Feed{
		ledger:    l,
		gateway:   id,
		ready:     make(chan struct{}, 1),
		proxies:   map[types.NamespacedName]struct{}{},
		cooldowns: map[*cooldown]struct{}{},
	}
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

// Close stops the Feed from collecting changes.
func (f *Feed) Close() {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.ledger.feeds.all = slices.DeleteFunc(f.ledger.feeds.all, func(other *Feed) bool { return other == f })
}

// Ready returns a channel that receives a value when Take may have changes to return.
func (f *Feed) Ready() <-chan struct{} { return f.ready }

func (f *Feed) notify() {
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
	out.Proxies = slices.Grow(out.Proxies, len(f.proxies))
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
	// version counts the changes that gateways must learn. It starts at a random multiple of 2^40,
	// so that a version which a gateway got from the previous leader is not mistaken for one of
	// this leader's. The ledger's epoch cannot tell the two apart, because it can stay the same
	// across leaders.
	version uint64
	// urgent is the version of the last change of a cooldown or session, which is the version that
	// AwaitGateways waits for.
	urgent uint64
}

func newFeedSet() *feedSet {
	return &feedSet{version: rand.Uint64N(1<<23) << 40} //nolint:gosec // the version guards nothing
}

func (fs *feedSet) proxyChanged(name types.NamespacedName) {
	fs.version++
	for _, f := range fs.all {
		f.proxies[name] = struct{}{}
		f.notify()
	}
}

func (fs *feedSet) cooldownChanged(c *cooldown) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.cooldowns[c] = struct{}{}
		f.notify()
	}
}

// leaseRetired announces that a lease must not be used for new connections. It tells every gateway,
// and not only the gateways that hold the lease, because each gateway must acknowledge the version
// number of this change.
func (fs *feedSet) leaseRetired(r Retired) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.retired = append(f.retired, r)
		f.notify()
	}
}

func (fs *feedSet) unbanned(u Unban) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.unbans = append(f.unbans, u)
		f.notify()
	}
}

func (fs *feedSet) exitSpent(e SpentExit) {
	fs.version++
	fs.urgent = fs.version
	for _, f := range fs.all {
		f.spent = append(f.spent, e)
		f.notify()
	}
}
