// Package engine wires the components that serve crawlers: the fleet, its health checks, the
// ledger, usage, Budgets, Sites, pacing and the HTTP API.
//
// An Engine gets its objects from one of two sources. In the operator, informers feed it, and
// controllers write its state back to the cluster. In epx run and epx serve, a Loader (loader.go)
// gives it the objects of files and lists.
package engine

import (
	"cmp"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/budgetstatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// Options configure an Engine. Fleet, Clock and Health.Prober are required.
type Options struct {
	Fleet *fleet.Store
	Clock clock.WithTicker
	Log   logr.Logger
	// Leading reports whether this process serves crawlers, which it also does while it is cut off
	// from the API server. Nil means always.
	Leading func() bool
	// InTerm reports whether it is certain that no other replica serves crawlers. Nil means always.
	InTerm func() bool
	// CutOffSince returns when this process was cut off from the API server, or the zero time if it
	// is not cut off. The function can be nil.
	CutOffSince func() time.Time
	// Lease has the options of the ledger. New sets the fields that refer to other components.
	Lease lease.Options
	// Health has the options of the health checks. New sets the fields that refer to other components.
	Health health.Options
	// UsageStore saves the usage, the accounts of Budgets and the Memory. It is nil if they are not saved.
	UsageStore store.Store
	// Memory can be nil. An owner without a UsageStore sets it to keep the memory itself.
	Memory *sitememory.Memory
}

// Engine holds the components that serve crawlers. Its owner must start Ledger, Keeper, Health and
// Meter. Health and Meter must be started only once Fleet has all proxies.
type Engine struct {
	Fleet    *fleet.Store
	Health   *health.Engine
	Ledger   *lease.Ledger
	Usage    *usage.Store
	Archive  *usage.Archive
	Activity *usage.Activity
	// Meter charges the hourly prices of the proxies to Archive.
	Meter *usage.Meter
	// Sites holds the current Sites.
	Sites site.Holder
	// Pace decides when each request to a rate-limited site may be sent.
	Pace pace.Scheduler
	// Memory has what earlier crawls have learned about sites.
	Memory *sitememory.Memory
	// Budgets has the Budgets and what they have spent.
	Budgets budget.Book
	// Keeper saves the spending of the Budgets and the usage.
	Keeper *keeper.Keeper
	// SpendingState says whether the spending of the Budgets is being saved. It is Keeper.State, unless
	// an owner that saves the spending itself replaces it before it calls API.
	SpendingState func() keeper.State

	clock       clock.WithTicker
	leading     func() bool
	cutOffSince func() time.Time
}

// New builds the components and connects them. It starts nothing and makes no request.
func New(o Options) (e *Engine, err error) {
	if o.Leading == nil {
		o.Leading = func() bool { return true }
	}
	e = &Engine{
		Fleet: o.Fleet, Usage: usage.New(o.Clock), Activity: usage.NewActivity(o.Clock),
		Archive: usage.NewArchive(o.Clock, o.Log.WithName("usage")),
		clock:   o.Clock, leading: o.Leading, cutOffSince: o.CutOffSince,
	}
	e.Memory = cmp.Or(o.Memory, &sitememory.Memory{})
	e.Activity.Fleet = o.Fleet
	e.Meter = &usage.Meter{Archive: e.Archive, Fleet: o.Fleet}
	parts := []keeper.Part{
		// With a gateway's report twice a second, a crash forgets less than two seconds of spending.
		{Content: &e.Budgets, Every: time.Second},
		{Content: e.Archive, Every: 10 * time.Second},
	}
	if o.UsageStore != nil { // Without a store, the Keeper would discard the changes.
		parts = append(parts, keeper.Part{Content: e.Memory, Every: 10 * time.Second})
	}
	e.Keeper = keeper.New(keeper.Options{
		Store: o.UsageStore, Leading: o.Leading, InTerm: o.InTerm, Clock: o.Clock, Log: o.Log.WithName("usage"),
		Parts: parts,
	})
	e.SpendingState = e.Keeper.State

	o.Health.Store = o.Fleet
	o.Health.Clock = o.Clock
	o.Health.Logger = o.Log.WithName("health")
	o.Health.Meter = probeMeter{e}
	if e.Health, err = health.New(o.Health); err != nil {
		return nil, err
	}

	o.Lease.InTerm = o.InTerm
	if e.Ledger, err = lease.New(e.completeLease(o.Lease, o.Log.WithName("lease"))); err != nil {
		return nil, err
	}
	return e, nil
}

func (e *Engine) completeLease(o lease.Options, log logr.Logger) lease.Options {
	bans := &banCounter{
		usage:    e.Usage,
		archive:  e.Archive,
		activity: e.Activity,
		fleet:    e.Fleet,
		wakePool: o.OnDemand,
		log:      log,
	}
	if bans.wakePool == nil {
		bans.wakePool = func(types.NamespacedName) {}
	}

	o.Fleet = e.Fleet
	o.Clock = e.clock
	o.Log = log
	o.Sites = e.Sites.Index
	o.OnCooldown = bans.observe
	o.OnUse = e.Health.Used
	o.OnShortage = e.Health.Wanted
	o.OnWait = e.Health.Awaited
	o.MayGrant = e.leading
	if o.Store != nil { // the store must be loaded after the fleet, and Synced implies that the fleet is loaded
		o.MayGrant = func() bool { return e.leading() && e.Health.Synced() }
	}
	return o
}

// Ready reports whether the API may serve requests. Before that, every proxy would seem absent or
// unhealthy, which clients take as final, and a request could bypass a Site or a Budget. Ready does
// not block.
func (e *Engine) Ready() bool {
	return e.leading() && e.Health.Synced() && e.Ledger.Ready() && e.Budgets.Budgets() != nil && e.Sites.Index() != nil
}

// API returns the HTTP API with the settings of o. It sets the fields of o that refer to the
// Engine's components.
func (e *Engine) API(o server.Options) (*server.API, error) {
	o.Fleet = e.Fleet
	o.Ledger = e.Ledger
	o.Usage = e.Usage
	o.Archive = e.Archive
	o.Activity = e.Activity
	o.Sites = &e.Sites
	o.Budgets = &e.Budgets
	o.Objects = e
	o.Pace = &e.Pace
	o.Memory = e.Memory
	o.Leading = e.Ready
	o.LeadingSince = e.Health.SyncedAt // only the leader runs the health checks
	o.CutOffSince = e.cutOffSince
	o.Clock = e.clock
	o.Gateway.Probe = e.Health.ProbeSoon
	o.Gateway.Doubt = e.Health.Doubt
	o.Gateway.Confirm = e.Health.Confirm
	o.Gateway.Working = e.Health.Working
	return server.New(o)
}

// DescribeSites implements server.Objects.
func (e *Engine) DescribeSites(specs []*site.Spec) []v1alpha1.Site {
	now, index := e.clock.Now(), e.Sites.Index()
	return sitestatus.Describe(specs, index, usage.PacingBySite(e.Pace.Statuses(now), index), now)
}

// DescribeBudget implements server.Objects.
func (e *Engine) DescribeBudget(spec *budget.Spec) v1alpha1.Budget {
	return budgetstatus.Describe(spec, &e.Budgets, e.Fleet, e.SpendingState(), e.clock.Now())
}
