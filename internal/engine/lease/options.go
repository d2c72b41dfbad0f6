package lease

import (
	"errors"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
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
	// MaxTargets bounds the targets for which one proxy or exit is in cooldown.
	MaxTargets = 1024
)

// Options configure a Ledger. Zero values of the bounds stand for the defaults.
type Options struct {
	// Fleet is required.
	Fleet *fleet.Store
	// Clock is required.
	Clock clock.WithTicker
	// Seed fixes the IDs of rotating vendors, for a simulation. If it is 0, they are random.
	Seed uint64
	// CooldownWindow is how long a proxy rests after a report, and how long an ended lease can still be reported on.
	CooldownWindow time.Duration
	// MaxCooldown bounds the duration that a report may ask for.
	MaxCooldown time.Duration
	// MaxLifetime bounds a lease's life from its grant, renewals included.
	MaxLifetime time.Duration
	// MaxLive bounds the leases live at one time; beyond it, or beyond a principal's share of it, Acquire refuses with ErrOverloaded.
	MaxLive int
	// MaxRemembered bounds the ended leases kept for late reports; beyond it the oldest of the largest holder are forgotten early.
	MaxRemembered int
	// MaxCooldowns bounds the cooldowns per target of all proxies and exits; Ledger.Report says what happens beyond it.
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
	// InTerm says whether it is certain that no other ledger grants; nil for always. While it is
	// false, the store is not loaded, and capped proxies are withheld if SharedStore or StartupHold is
	// set. It is called like MayGrant.
	InTerm func() bool
	// SharedStore says that another replica can load Store while this one is still running.
	SharedStore bool
	// Store keeps leases, sessions and cooldowns across restarts. It can be nil. Start loads it once MayGrant is true, which must not be
	// before Fleet is complete, and closes it. With a store, MayGrant is also called without the lock.
	Store store.Store
	// StoreSecret encrypts what depends on proxy credentials. It must be the same for every leader, and must not be in the store.
	StoreSecret string
	// StoreTimeout is how long a write may take before the store counts as unreachable.
	StoreTimeout time.Duration
	// Sites returns the current Sites. It is called with the ledger's lock held, and must neither block nor call the ledger. It can be nil.
	Sites func() *site.Index
	// Log gets the changes of the store's state.
	Log logr.Logger
	// OnCooldown is told of every report that has a proxy of the fleet rest. It may be called by several goroutines at a time,
	// in any order, and must not block. Nil for nobody.
	OnCooldown func(Cooldown)
	// OnDemand is told of a pool that requests want to grow. It is called with the ledger's lock held, and must neither block nor call
	// the ledger. It can be nil.
	OnDemand func(pool types.NamespacedName)
	// OnUse is told of each proxy that is leased, has a lease renewed, or has carried a gateway's traffic. OnShortage is told of each
	// request that finds no free proxy, before the request waits. Both are called without the lock, must not block, and can be nil.
	OnUse      func(*fleet.Proxy)
	OnShortage func(policy.Filter)
	// OnWait is told of each request that begins to wait, and done of the end of that wait. They are called like OnShortage.
	OnWait func(policy.Filter) (done func())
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

// withDefaults fills in the defaults, and checks the result.
func (o Options) withDefaults() (Options, error) {
	if o.Fleet == nil || o.Clock == nil {
		return o, errors.New("lease: Fleet and Clock are required")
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
		return o, fmt.Errorf("lease: bounds must not be negative (cooldown window %v, lifetime %v, leases %d)",
			o.CooldownWindow, o.MaxLifetime, o.MaxLive)
	}
	if o.InTerm == nil {
		o.InTerm = func() bool { return true }
	}
	if o.MayGrant == nil {
		o.MayGrant = func() bool { return true }
	}
	if o.Sites == nil {
		o.Sites = func() *site.Index { return nil }
	}
	if o.OnCooldown == nil {
		o.OnCooldown = func(Cooldown) {}
	}
	if o.OnUse == nil {
		o.OnUse = func(*fleet.Proxy) {}
	}
	if o.OnWait == nil {
		o.OnWait = func(policy.Filter) func() { return func() {} }
	}
	if o.OnShortage == nil {
		o.OnShortage = func(policy.Filter) {}
	}
	return o, nil
}

func defaulted[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
