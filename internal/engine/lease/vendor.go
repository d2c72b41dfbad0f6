package lease

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// VendorExit is the exit that a lease on a rotating proxy keeps for its whole life. A VendorExit is
// not modified once it is shared.
type VendorExit struct {
	rotating.Exit
	// Expires is when the vendor of the rotating proxy may assign another address to the ID that
	// selects this exit.
	Expires time.Time
}

// SpentExit tells gateways to stop using an exit of a rotating proxy.
type SpentExit struct {
	// Name identifies the exit. If it is empty, the SpentExit means all exits of Proxy that
	// Principal uses for Target without a session.
	Name      string
	Proxy     types.NamespacedName
	Principal string
	Target    string
	// Banned says that a site has banned the exit. Gateways then close its open connections at
	// once, and not only between two requests.
	Banned bool
}

// exitFor returns the exit for a new lease on p for the request c. It returns nil for a proxy that
// does not rotate. It also returns nil for a gateway's lease without a session, because the gateway
// chooses the exits of single connections itself.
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

// exitWorks reports whether a session can keep the exit that its lease r has on the proxy p.
func (r *record) exitWorks(p *fleet.Proxy, now time.Time) bool {
	if r.exit == nil || p.Rotating == nil {
		return r.exit == nil && p.Rotating == nil
	}
	return !r.spent && r.exit.Expires.After(now) && p.Rotating.Has(r.exit.Exit)
}

// addExit indexes the exit of the lease r, which has become live, if r has an exit of a rotating proxy.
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

// rotates reports whether the account's proxy is in the fleet and is a rotating proxy, which has
// many exits.
func (a *account) rotates() bool {
	s := a.seat()
	return s != nil && s.proxy.Rotating != nil
}

// reportExit applies a report on a rotating proxy by taking an exit out of use. It starts no
// cooldown. The exit is the one that r names, or else the exit of the reported lease.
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

// spend marks the rotating proxy's exit that e names as unusable, so that the session which has it
// moves with its next request. The session's lease stays live, so that a strict session, which must
// not move, fails instead of starting again.
func (t *leaseTable) spend(e SpentExit) {
	if r := t.byExit[e.Name]; r != nil && r.principal == e.Principal {
		r.spent = true
		t.journal.lease(r)
	}
	t.feeds.exitSpent(e)
}
