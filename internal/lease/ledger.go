package lease

import (
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/picker"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/store"
)

// Defaults of Options, and the bounds that keep the ledger's memory finite.
const (
	DefaultCooldownWindow = 10 * time.Minute
	DefaultMaxCooldown    = 24 * time.Hour
	DefaultMaxLifetime    = 24 * time.Hour
	DefaultMaxLive        = 50_000
	DefaultMaxRemembered  = 1_000_000
	DefaultMaxCooldowns   = 50_000
	DefaultMaxWaiting     = 10_000
	// MaxTargets is for how many targets one proxy cools separately; past it, it cools for all.
	MaxTargets = 1024
)

// Options configure a Ledger. Zero values of the bounds stand for the defaults.
type Options struct {
	// Fleet is required.
	Fleet *fleet.Store
	// Clock is required.
	Clock clock.WithTicker
	// CooldownWindow is how long a proxy rests after a report, and how long an ended lease can still be reported on.
	CooldownWindow time.Duration
	// MaxCooldown bounds the duration that a report may ask for.
	MaxCooldown time.Duration
	// MaxLifetime bounds a lease's life from its grant, renewals included.
	MaxLifetime time.Duration
	// MaxLive bounds the leases live at one time; beyond it Acquire refuses with ErrOverloaded.
	MaxLive int
	// MaxRemembered bounds the ended leases kept for late reports; beyond it those that ended first are forgotten early.
	MaxRemembered int
	// MaxCooldowns bounds the cooldowns per target of all proxies and exits; beyond it a cooldown applies to every target.
	MaxCooldowns int
	// MaxWaiting bounds the requests that wait at one time. Beyond it a request takes the place of the last one of the
	// principal that has the most, if that is not its own; that one, otherwise the request itself, is refused as if it
	// did not want to wait.
	MaxWaiting int
	// StartupHold is for how long after this ledger first grants proxies with a cap are kept back: leases that the ledger
	// before granted may still be held on them. 0 for not at all.
	StartupHold time.Duration
	// GatewayGrace is how long gateways get to reconnect to a new leader before a drain can end; 0 if there are no gateways.
	GatewayGrace time.Duration
	// MayGrant says whether this process may commit anything for clients now; nil for always. It is called with the
	// ledger's lock held and must neither block nor call the ledger.
	MayGrant func() bool
	// Store keeps leases, sessions and cooldowns across restarts. It can be nil. Start loads it once MayGrant is true, which must not be
	// before Fleet is complete, and closes it. With a store, MayGrant is also called without the lock.
	Store store.Store
	// StoreSecret encrypts what depends on proxy credentials. It must be the same for every leader, and must not be in the store.
	StoreSecret string
	// StoreTimeout is how long a write may take before the store counts as unreachable.
	StoreTimeout time.Duration
	// Log gets the changes of the store's state.
	Log logr.Logger
	// OnCooldown is told of every report that has a proxy of the fleet rest. It may be called by several goroutines at a time,
	// in any order, and must not block. Nil for nobody.
	OnCooldown func(Cooldown)
	// OnDemand is told of a pool that requests want to grow. It is called with the ledger's lock held, and must neither block nor call
	// the ledger. It can be nil.
	OnDemand func(pool types.NamespacedName)
}

// Cooldown is a rest that a report was the cause of.
type Cooldown struct {
	Proxy     types.NamespacedName
	Principal string
	Result    Result
	// Target is a canonical host name, empty for every target; it is what a client has sent.
	Target string
	// Until is when this rest ends; an earlier one may last longer.
	Until time.Time
}

// Ledger knows who holds what. All methods are safe for concurrent use; those without a context block only on the ledger's
// own lock and on the fleet store's.
type Ledger struct {
	o     Options
	watch *fleet.Watcher
	// leading is Options.MayGrant as it was given. The one in o also asks the journal.
	leading    func() bool
	epoch      atomic.Pointer[string]
	ready      atomic.Bool
	loaded     chan struct{}
	markLoaded func()
	exitCipher exitCipher

	mu sync.Mutex
	// last is the latest time seen: time never runs backwards here.
	last     time.Time
	grants   uint64
	leases   map[string]*record
	accounts map[fleet.LeaseKey]*account
	// seats mirrors the fleet by name, known by lease key.
	seats  map[types.NamespacedName]*seat
	known  map[fleet.LeaseKey]*seat
	picker *picker.Picker[*seat]
	exits  map[fleet.ExitKey]*exit
	// targets indexes the accounts and exits that are in cooldown by target. Cooldowns for every target are not in it.
	targets map[string]map[*cooldowns]struct{}
	hold    hold
	journal journal
	queue   waiters
	keys    map[keyName]*record
	tally   tally
	ended   tombstones

	// pools are sorted by name.
	pools []*pool

	sessions map[keyName]*session
	// dormant are the sessions without a lease.
	dormant queue[*session]

	// version counts the changes that feeds are told of. It starts at a random multiple of 2^40, because the epoch does not tell
	// a gateway's versions from those that it got from the last leader.
	version uint64
	// urgent is the version of the last change of a cooldown or session. reported is closed and replaced with each gateway's report.
	urgent       uint64
	reported     chan struct{}
	feeds        []*Feed
	gateways     map[string]*gateway
	leadingSince time.Time

	live    queue[*record]
	cooling queue[*cooldown]
	strays  queue[*account]
}

// New returns an empty ledger with an epoch of its own. It errors when an option is missing or out of bounds.
func New(o Options) (*Ledger, error) {
	if o.Fleet == nil || o.Clock == nil {
		return nil, errors.New("lease: Fleet and Clock are required")
	}
	defaulted(&o.CooldownWindow, DefaultCooldownWindow)
	defaulted(&o.MaxCooldown, DefaultMaxCooldown)
	defaulted(&o.MaxLifetime, DefaultMaxLifetime)
	defaulted(&o.MaxLive, DefaultMaxLive)
	defaulted(&o.MaxRemembered, DefaultMaxRemembered)
	defaulted(&o.MaxCooldowns, DefaultMaxCooldowns)
	defaulted(&o.StoreTimeout, DefaultStoreTimeout)
	defaulted(&o.MaxWaiting, DefaultMaxWaiting)
	if o.CooldownWindow < 0 || o.MaxCooldown < 0 || o.MaxWaiting < 0 || o.StartupHold < 0 || o.MaxLifetime < 0 || o.MaxLive < 0 || o.MaxRemembered < 0 || o.MaxCooldowns < 0 {
		return nil, fmt.Errorf("lease: bounds must not be negative (cooldown window %v, lifetime %v, leases %d)",
			o.CooldownWindow, o.MaxLifetime, o.MaxLive)
	}
	if o.MayGrant == nil {
		o.MayGrant = func() bool { return true }
	}
	l := &Ledger{
		o: o, leading: o.MayGrant, version: mathrand.Uint64N(1<<23) << 40, watch: o.Fleet.Watch(), //nolint:gosec // the version guards nothing
		leases:   map[string]*record{},
		accounts: map[fleet.LeaseKey]*account{},
		seats:    map[types.NamespacedName]*seat{},
		known:    map[fleet.LeaseKey]*seat{},
		exits:    map[fleet.ExitKey]*exit{},
		targets:  map[string]map[*cooldowns]struct{}{},
		sessions: map[keyName]*session{},
		reported: make(chan struct{}),
		gateways: map[string]*gateway{},
		keys:     map[keyName]*record{},
		hold:     hold{lasts: o.StartupHold},
		ended:    tombstones{most: o.MaxRemembered, base: o.Clock.Now()},
		queue:    newWaiters(),
		tally:    tally{reports: map[Result]uint64{}},
	}
	l.picker = l.newPicker(picker.DefaultLimits())
	l.live.at, l.live.place = func(r *record) time.Time { return r.expires }, func(r *record) *int { return &r.inLive }
	l.cooling.at, l.cooling.place = func(c *cooldown) time.Time { return c.until }, func(c *cooldown) *int { return &c.place }
	l.strays.at, l.strays.place = func(a *account) time.Time { return a.strayUntil }, func(a *account) *int { return &a.inStrays }
	l.dormant.at, l.dormant.place = func(s *session) time.Time { return s.forget }, func(s *session) *int { return &s.place }
	epoch := rand.Text()
	l.epoch.Store(&epoch)
	l.loaded = make(chan struct{})
	l.markLoaded = sync.OnceFunc(func() { close(l.loaded) })
	l.setReady(o.Store == nil)
	if o.Store == nil {
		l.journal.loaded = true
		return l, nil
	}
	l.journal = journal{on: true, state: storeLoading, dirty: noChanges(), progress: make(chan struct{}), wake: make(chan struct{}, 1)}
	l.o.MayGrant = func() bool { return l.journal.serving() && l.leading() }
	var err error
	l.exitCipher, err = newExitCipher(o.StoreSecret)
	return l, err
}

func defaulted[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Epoch is random, and stays the same for as long as a store passes the leases from one ledger to the next. A client that sees it change
// knows that its leases are gone.
func (l *Ledger) Epoch() string { return *l.epoch.Load() }

// Ready reports whether the ledger has no store, or has loaded it or failed to, and still may write to it. It does not block.
func (l *Ledger) Ready() bool { return l.ready.Load() }

// Loaded is closed once Ready has been true.
func (l *Ledger) Loaded() <-chan struct{} { return l.loaded }

func (l *Ledger) setReady(ready bool) {
	if l.ready.Store(ready); ready {
		l.markLoaded()
	}
}

// Live returns how many leases are live.
func (l *Ledger) Live() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return l.live.Len()
}

// LiveOn returns how many leases are live on key.
func (l *Ledger) LiveOn(key fleet.LeaseKey) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return l.liveOn(key)
}

// LiveOnEach returns how many leases are live on each of proxies, all as of one instant.
func (l *Ledger) LiveOnEach(proxies []*fleet.Proxy) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	out := make([]int, len(proxies))
	for i, p := range proxies {
		out[i] = l.liveOn(p.LeaseKey())
	}
	return out
}

func (l *Ledger) liveOn(key fleet.LeaseKey) int {
	if a := l.accounts[key]; a != nil {
		return a.held.Len()
	}
	return 0
}

// account returns the one of key, a new one when there is none. l.mu is held.
func (l *Ledger) account(key fleet.LeaseKey) *account {
	a := l.accounts[key]
	if a == nil {
		a = newAccount(key)
		l.accounts[key] = a
		if s := l.known[key]; s != nil {
			a.attach(s)
		}
	}
	return a
}
