package lease

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// roster is the ledger's copy of the fleet. It keeps the status of each proxy up to date, and
// passes each change on to the picker, the gateways' feeds and the waiting requests.
type roster struct {
	o         *Options
	watch     *fleet.Watcher
	cooldowns *cooldownTable
	feeds     *feedSet
	waiters   *waiters
	journal   *journal
	// onDrop is called before a proxy's account is forgotten, and must end the leases on that proxy.
	onDrop func(a *account, now time.Time)

	// seats holds the record of each proxy by the proxy's name.
	seats map[types.NamespacedName]*seat
	// known holds the record of each proxy by its lease key.
	known    map[fleet.LeaseKey]*seat
	picker   *picker.Picker[*seat]
	exits    exitTable
	accounts map[fleet.LeaseKey]*account
	// strays are the accounts of the proxy instances that are not in the fleet, ordered by when
	// they are dropped.
	strays queue[*account]
	hold   hold
	blocks blockTable
	trials trialTable
}

func newRoster(o *Options, cooldowns *cooldownTable, feeds *feedSet, waiters *waiters, journal *journal) *roster {
	ro := &roster{
		o: o, watch: o.Fleet.Watch(), cooldowns: cooldowns, feeds: feeds, waiters: waiters, journal: journal,
		seats:    map[types.NamespacedName]*seat{},
		known:    map[fleet.LeaseKey]*seat{},
		exits:    exitTable{},
		blocks:   blockTable{},
		trials:   trialTable{},
		accounts: map[fleet.LeaseKey]*account{},
		strays: newQueue(func(a *account) time.Time {
			return a.strayUntil
		}, func(a *account) *int { return &a.inStrays }),
	}

	ro.picker = ro.newPicker(picker.DefaultLimits())
	return ro
}

// follow applies the pending changes of the fleet to the roster, and reports whether there were any.
func (ro *roster) follow(now time.Time) bool {
	select {
	case <-ro.watch.Ready():
	default:
		return false
	}

	for _, c := range ro.o.Fleet.Changes(ro.watch) {
		ro.applyChange(c.Key, c.Proxy, now)
	}
	return true
}

// applyChange updates the roster to have the proxy p under name, or no proxy if p is nil. If an instance
// or endpoint thereby leaves the fleet, its leases and cooldowns (its account) are dropped.
func (ro *roster) applyChange(name types.NamespacedName, p *fleet.Proxy, now time.Time) {
	s := ro.seats[name]
	if s != nil && s.proxy == p {
		return
	}

	ro.feeds.proxyChanged(name)
	sameKey := s != nil && p != nil && s.key == p.LeaseKey()
	if sameKey && matchAlike(s.proxy, p) {
		ro.updateSeat(s, p, now)
		return
	}

	if s != nil {
		ro.removeSeat(s)
		if s.account != nil && !sameKey {
			ro.drop(s.account, now)
		}
	}

	if p != nil {
		ro.addSeat(p, now)
	}
}

// matchAlike reports whether the proxies a and b match the same queries of the picker.
func matchAlike(a, b *fleet.Proxy) bool {
	return maps.Equal(a.Attributes, b.Attributes) && (a.Cap == 0) == (b.Cap == 0) &&
		a.Tier == b.Tier && (a.Price.PerRequest == 0) == (b.Price.PerRequest == 0) &&
		a.FallbackCountry() == b.FallbackCountry() &&
		a.Rotating.KeepsSessions() == b.Rotating.KeepsSessions() &&
		maps.EqualFunc(a.Rotating.Selectable(), b.Rotating.Selectable(), slices.Equal)
}

func (ro *roster) addSeat(p *fleet.Proxy, now time.Time) {
	s := &seat{
		proxy:   p,
		key:     p.LeaseKey(),
		offered: p.Withheld() == fleet.WithheldNot,
		status:  policy.Status{Hindrance: policy.Unavailable},
	}
	ro.seats[p.Key] = s
	ro.known[s.key] = s
	if a := ro.accounts[s.key]; a != nil {
		a.attach(s)
	}

	ro.exits.move(s, p.ExitKeys())
	ro.picker.Add(&s.entry, s, p, s.rank())
	ro.refresh(s, now)
}

func (ro *roster) updateSeat(s *seat, p *fleet.Proxy, now time.Time) {
	s.proxy = p
	s.offered = p.Withheld() == fleet.WithheldNot
	if leftCooldown := ro.exits.move(s, p.ExitKeys()); leftCooldown {
		ro.refreshAfterCooldown(s, now)
	} else {
		ro.refresh(s, now)
	}
}

func (ro *roster) removeSeat(s *seat) {
	delete(ro.seats, s.proxy.Key)
	if ro.known[s.key] == s {
		delete(ro.known, s.key)
	}
	if s.account != nil {
		s.account.cooldowns.seats = nil
	}

	s.gone = true
	ro.picker.Remove(&s.entry)
	ro.exits.move(s, [2]fleet.ExitKey{})
}

// refresh recomputes the status of the proxy s after something that the status depends on has
// changed. s can be nil.
func (ro *roster) refresh(s *seat, now time.Time) {
	if s == nil {
		return
	}

	wasFree := s.free()
	state := ro.stateOf(s, now)
	s.status = state.Status()
	s.full = state.Full
	ro.picker.Update(&s.entry, s.proxy, s.rank())
	if s.free() && !wasFree {
		ro.waiters.freed(s)
	}
}

// stateOf returns the availability of the proxy s for a request without a target.
func (ro *roster) stateOf(s *seat, now time.Time) policy.Exit {
	switch {
	case !s.offered || ro.journal.withholds(s.proxy):
		return policy.Exit{}
	case s.proxy.Cap > 0 && ro.hold.until.After(now):
		return policy.Exit{FreeAt: ro.hold.until}
	case s.withdrawn():
		return policy.Exit{}
	}

	state := policy.Exit{Available: true, Cooldown: s.cooldownFor(policy.Target{}, now)}
	if s.account != nil && s.account.full(s.proxy.Cap) {
		first, _ := s.account.held.first()
		state.Full = true
		state.FreeAt = first.expires
	}
	return state
}

// refreshAfterCooldown is like refresh, for use after a cooldown has stopped applying to the proxy
// s. It offers s to the waiting requests even if s was already free for other targets, because
// requests may be waiting for the cooldown's target.
func (ro *roster) refreshAfterCooldown(s *seat, now time.Time) {
	ro.refresh(s, now)
	if s.free() {
		ro.waiters.freed(s)
	}
}

func (ro *roster) refreshAll(now time.Time) {
	for _, s := range ro.seats {
		ro.refresh(s, now)
	}
}
