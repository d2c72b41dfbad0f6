package lease

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// VendorExit is the exit that a lease on a rotating proxy has for all its life. It does not change once it is shared.
type VendorExit struct {
	rotating.Exit
	// Expires is when the vendor may give the ID another address.
	Expires time.Time
}

// SpentExit tells gateways to stop using an exit of a rotating proxy.
type SpentExit struct {
	// Name is empty for all exits of Proxy that Principal uses for Target without a session.
	Name      string
	Proxy     types.NamespacedName
	Principal string
	Target    string
	// Banned asks to close open connections at once, and not only between two requests.
	Banned bool
}

// exitFor returns the exit of a new lease on p for c. It is nil for an ordinary proxy, and for a single connection of a gateway, which
// has exits of its own.
func exitFor(p *fleet.Proxy, a *account, c *claim, now time.Time) *VendorExit {
	spec := p.Rotating
	switch {
	case spec == nil, c.Gateway != "" && c.Session.ID == "":
		return nil
	case c.restored != nil:
		return c.restored
	}
	return &VendorExit{Exit: spec.NewExit(a.ids.Next(spec.IDs), c.Selector), Expires: now.Add(spec.MaxAge())}
}

// exitWorks reports whether a session can keep the exit that r has on p.
func (r *record) exitWorks(p *fleet.Proxy, now time.Time) bool {
	if r.exit == nil || p.Rotating == nil {
		return r.exit == nil && p.Rotating == nil
	}
	return !r.spent && r.exit.Expires.After(now) && p.Rotating.Has(r.exit.Exit)
}

// addExit indexes the exit of r, which has become live.
func (t *leaseTable) addExit(r *record) {
	if r.exit != nil {
		t.byExit[r.exit.Name] = r
		r.account.ids.Hold(r.exit.Number)
	}
}

func (t *leaseTable) removeExit(r *record) {
	if r.exit == nil {
		return
	}
	r.account.ids.Release(r.exit.Number)
	if t.byExit[r.exit.Name] == r {
		delete(t.byExit, r.exit.Name)
	}
}

// rotates reports whether the fleet holds the key, and its proxy has many exits.
func (a *account) rotates() bool {
	s := a.seat()
	return s != nil && s.proxy.Rotating != nil
}

// reportExit applies a report on a rotating proxy, which starts no cooldown. The exit is the one that r names, or else that of the lease.
func (t *leaseTable) reportExit(r Report, about subject) {
	spent := SpentExit{Name: r.Exit, Principal: r.Principal, Banned: r.Result == ResultBanned}
	if held := t.byID[about.lease]; held != nil && held.account == about.account && held.exit != nil {
		spent.Name = cmp.Or(spent.Name, held.exit.Name)
	}
	switch {
	case spent.Name != "":
		t.spend(spent)
	case about.lease == "":
		spent.Proxy = about.account.seat().proxy.Key
		spent.Target = r.Target
		t.feeds.exitSpent(spent)
	}
}

// spend makes the session that has the named exit move with its next request. The lease itself goes on, so that a strict session fails
// instead of starting again.
func (t *leaseTable) spend(e SpentExit) {
	if r := t.byExit[e.Name]; r != nil && r.principal == e.Principal {
		r.spent = true
		t.journal.lease(r)
	}
	t.feeds.exitSpent(e)
}
