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
	// MaxTargets limits the number of targets for which one proxy or exit is in cooldown.
	MaxTargets = 1024
)

// Options configure a Ledger. A limit that is left at zero gets its default.
type Options struct {
	// Fleet holds the proxies that the ledger leases. It is required.
	Fleet *fleet.Store
	// Clock is the ledger's source of time. It is required.
	Clock clock.WithTicker
	// Seed makes the exit IDs of rotating proxies reproducible, for a simulation. If it is 0, the
	// IDs are random.
	Seed uint64
	// CooldownWindow is how long a proxy is in cooldown after a report by default, and how long an
	// ended lease can still be reported on.
	CooldownWindow time.Duration
	// MaxCooldown is the longest cooldown that a report may ask for.
	MaxCooldown time.Duration
	// MaxLifetime is the longest time that a lease can live after its grant, including renewals.
	MaxLifetime time.Duration
	// MaxLive limits the number of leases that are live at the same time. Beyond the limit, or
	// beyond a principal's share of it, Acquire returns ErrOverloaded.
	MaxLive int
	// MaxRemembered limits the number of ended leases that are remembered for late reports. Beyond
	// the limit, the oldest ended leases of the principal that has the most are forgotten early.
	MaxRemembered int
	// MaxCooldowns limits the number of cooldowns for single targets, over all proxies and exits.
	// Ledger.Report says what happens beyond the limit.
	MaxCooldowns int
	// MaxWaiting limits the number of requests that wait at the same time. At the limit, a new
	// request displaces the newest waiting request of the principal that has the most, if that
	// principal has at least two more than the new request's principal. The displaced request, or
	// otherwise the new request, is refused as if it had not asked to wait.
	MaxWaiting int
	// StartupHold is how long proxies with a cap are not leased once this ledger may first grant,
	// because leases that the previous ledger granted may still be held on them. 0 means no hold.
	StartupHold time.Duration
	// GatewayGrace is how long gateways get to reconnect to a new leader before a drain can end. It
	// is 0 if there are no gateways.
	GatewayGrace time.Duration
	// MayGrant says whether this process may now commit changes for clients, such as grants. Nil means
	// always. It is called with the ledger's lock held, and must neither block nor call the ledger.
	MayGrant func() bool
	// InTerm says whether it is certain that no other ledger grants leases. Nil means always. While
	// it is false, the store is not loaded, and proxies with a cap are not leased if SharedStore or
	// StartupHold is set. Like MayGrant, it may be called with the ledger's lock held, and must
	// neither block nor call the ledger.
	InTerm func() bool
	// SharedStore says that another replica can load Store while this one is still running.
	SharedStore bool
	// Store keeps leases, sessions and cooldowns across restarts. It can be nil. Start loads the
	// store once MayGrant is true, and closes it at the end. MayGrant must not be true before Fleet
	// has all proxies. With a store, MayGrant is also called without the ledger's lock.
	Store store.Store
	// StoreSecret is the secret for encrypting the stored values that are derived from proxy
	// credentials. It must be the same for every leader, and must not be in the store.
	StoreSecret string
	// StoreTimeout is how long a write may take before the store counts as unreachable.
	StoreTimeout time.Duration
	// Sites returns the current Sites. It is called with the ledger's lock held, and must neither
	// block nor call the ledger. It can be nil.
	Sites func() *site.Index
	// Log gets the changes of the store's state.
	Log logr.Logger
	// OnCooldown is called for every report that puts a proxy of the fleet into cooldown. It may be
	// called by several goroutines at a time, in any order, and must not block. It can be nil.
	OnCooldown func(Cooldown)
	// OnDemand is called with a pool that should grow because requests need it. It is called with
	// the ledger's lock held, and must neither block nor call the ledger. It can be nil.
	OnDemand func(pool types.NamespacedName)
	// OnUse is called for each proxy that is leased, has a lease renewed, or has carried a
	// gateway's traffic. It is called without the ledger's lock, must not block, and can be nil.
	OnUse func(*fleet.Proxy)
	// OnShortage is called for each request that finds no free proxy, before the request waits. It
	// is called without the ledger's lock, must not block, and can be nil.
	OnShortage func(policy.Filter)
	// OnWait is called for each request that begins to wait, and the returned done is called when that
	// wait ends. Both are called without the ledger's lock and must not block. OnWait can be nil.
	OnWait func(policy.Filter) (done func())
}

// Cooldown describes the cooldown that one report has caused.
type Cooldown struct {
	Proxy     types.NamespacedName
	Principal string
	Result    Result
	// Target is a canonical host name, or empty for every target. Its value comes from a client.
	Target string
	// Until is when the cooldown from this report ends. A cooldown from an earlier report may last
	// longer.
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
	if o.CooldownWindow < 0 || o.MaxCooldown < 0 || o.MaxWaiting < 0 || o.StartupHold < 0 ||
		o.MaxLifetime < 0 || o.MaxLive < 0 || o.MaxRemembered < 0 || o.MaxCooldowns < 0 {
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
