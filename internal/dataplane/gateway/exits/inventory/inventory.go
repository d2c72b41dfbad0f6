// Package inventory has the exits of one gateway: the proxies that the operator has announced, the
// leases that it has granted, and the IDs of rotating vendors. It takes no lock. Its caller must
// serialize all calls, except those that are documented as safe without that.
//
// An Inventory has three parts:
//
//   - The View (view.go) has the proxies (proxy.go), their cooldowns (cooldowns.go) and the logins.
//     Its index (picker.go) finds the least loaded proxy of a client in constant time. A Shortlist
//     (shortlist.go) does that where most proxies are held back.
//   - Leases (leases.go) has the leases of sessions and of connections to capped proxies.
//   - VendorExits (vendor_exits.go) has the IDs that are in use or idle.
//
// The package does not decide which exit suits a request.
package inventory

import (
	"reflect"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// Options configure an Inventory. All but Seed are required.
type Options struct {
	Transport *transport.Transport
	Budgets   *accounting.Budgets
	Sites     *site.Holder
	// MaxStale is how long the gateway keeps using its last known proxies and settings after it
	// last heard from the operator.
	MaxStale time.Duration
	// ReportDue is signalled when something should be reported to the operator without delay.
	ReportDue timing.Signal
	// Clock is used only to time the ends of leases.
	Clock clock.WithDelayedExecution
	// Seed fixes the order in which idle proxies are first used, and the exit IDs that are
	// generated for rotating proxies. If it is 0, both are random, so that short-lived crawls and
	// several replicas do not all begin with the same exits.
	Seed uint64

	// Cut is a callback that must close the connections which use the given lease.
	Cut func(*Lease)
	// MayHaveExpired is called on a goroutine of its own when a lease may have expired. It must
	// call Leases.Expire.
	MayHaveExpired func(*Lease)
	// Forgotten is called for each exit of a rotating proxy once that exit will never be used again.
	Forgotten func(*VendorExit)
}

// Inventory is all exits of one gateway.
type Inventory struct {
	View   *View
	Leases *Leases
	Vendor *VendorExits

	transport *transport.Transport
	budgets   *accounting.Budgets
}

// New returns an Inventory that has no exit until the operator has sent its first full list of
// proxies (a snapshot).
func New(o Options) *Inventory {
	view, vendor := newView(&o), newVendorExits(&o)
	return &Inventory{
		View:      view,
		Leases:    newLeases(&o, view, vendor),
		Vendor:    vendor,
		transport: o.Transport,
		budgets:   o.Budgets,
	}
}

// Changes says what an update has done to the proxies.
type Changes struct {
	// Withdrawn says that a proxy has gone or has stopped serving.
	Withdrawn bool
	// InUse says that a proxy with open tries has changed.
	InUse bool
}

// Apply applies one update from the operator. A snapshot replaces everything that the operator has
// said before.
func (inv *Inventory) Apply(u *gatewayapi.Update, snapshot bool, now time.Time) Changes {
	v := inv.View
	if snapshot {
		inv.restart(u)
	}
	v.connected = true
	v.heard = now
	v.epoch = u.Epoch
	if u.Settings != nil {
		v.setSettings(u.Settings)
	}
	if u.Budgets != nil {
		inv.setBudgets(u.Budgets, now)
	}

	changes := inv.applyProxies(u, now)
	for _, c := range u.Cooldowns {
		v.cooldowns.set(c, now)
	}

	for _, r := range u.Retired {
		inv.Leases.retire(r, now)
	}
	for _, e := range u.Spent {
		inv.Vendor.apply(e)
	}
	return changes
}

// restart prepares the inventory for the snapshot u. The proxies that remain keep their count of
// open tries.
func (inv *Inventory) restart(u *gatewayapi.Update) {
	remains := make(map[string]bool, len(u.Proxies))
	for i := range u.Proxies {
		remains[u.Proxies[i].Name] = true
	}

	for name := range inv.View.picker.proxies {
		if !remains[name] {
			inv.remove(name)
		}
	}
	inv.View.cooldowns = cooldowns{}
	inv.Leases.doubt(u.Epoch != inv.View.epoch)
}

func (inv *Inventory) remove(name string) {
	inv.View.picker.proxies[name].closeStock(inv.transport)
	inv.View.picker.remove(name)
}

func (inv *Inventory) applyProxies(u *gatewayapi.Update, now time.Time) Changes {
	changes, fleet := Changes{Withdrawn: len(u.Removed) > 0}, &inv.View.picker
	leaving := map[string]bool{}
	for _, name := range u.Removed {
		if old := fleet.proxies[name]; old != nil {
			leaving[old.Spec.ID] = true
		}
		inv.remove(name)
	}

	for _, state := range u.Proxies {
		p := fleet.proxies[state.Name]
		if p != nil && p.Spec.Serving && (!state.Serving || state.ID != p.Spec.ID) {
			leaving[p.Spec.ID] = true
		}

		if p == nil || !reflect.DeepEqual(p.Spec.Proxy, state) {
			changes.Withdrawn = changes.Withdrawn || !state.Serving
			changes.InUse = changes.InUse || p != nil && p.load > 0
			p.closeStock(inv.transport)
			p = fleet.put(newSpec(state), inv.budgets.Covering(state.Namespace, state.Attributes))
		}

		if state.Available && p.joined.IsZero() {
			p.joined = now
		}
	}

	inv.transport.DropProxies(leaving) // a stopping proxy would otherwise wait for these idle connections
	return changes
}

func (inv *Inventory) setBudgets(set *budget.Set, now time.Time) {
	inv.budgets.Set(set, now)
	for _, p := range inv.View.picker.proxies {
		coverage := inv.budgets.Covering(p.Spec.Namespace, p.Spec.Attributes)
		p.coverage.Store(coverage)
		if coverage != nil {
			p.closeStock(inv.transport)
		}
	}
	inv.View.picker.forgetClasses() // each Class counts its proxies by the Budgets that cover them
}

// CloseIdle closes the idle connections to the proxies that a Budget covers.
func (inv *Inventory) CloseIdle(a *accounting.BudgetAccount) {
	covered := map[string]bool{}
	for _, p := range inv.View.picker.proxies {
		if p.Coverage().Includes(a) {
			covered[p.Spec.ID] = true
		}
	}
	inv.transport.DropProxies(covered)
}
