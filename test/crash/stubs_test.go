package crash

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

type noHealth struct{}

func (noHealth) Verdict(types.NamespacedName) (fleet.Verdict, bool) { return fleet.Verdict{}, false }

func (noHealth) Replaceable(types.NamespacedName, fleet.Subject) (replaceable, unsure bool) {
	return false, false
}

type noFleet struct{}

func (noFleet) Get(types.NamespacedName) *fleet.Proxy { return nil }
func (noFleet) Count(fleet.Scope) fleet.Count         { return fleet.Count{Recorded: 1} }

type noLeases struct{}

func (noLeases) Withdraw(fleet.LeaseKey) int { return 0 }
func (noLeases) Readmit(fleet.LeaseKey)      {}

type noMetrics struct{}

func (noMetrics) ProviderRequest(string, string, string, time.Duration) {}

type lookup struct{ h registry.Handle }

func (l lookup) Lookup(string) (registry.Handle, bool) { return l.h, true }
func (l lookup) All() []registry.Handle                { return []registry.Handle{l.h} }

// observer lists the instances on every call of Strays, so its list is as fresh as the backend's,
// which can lag.
type observer struct {
	w *world
	p provider.Provider
}

func (o observer) Seen(string, string, string) (provider.Instance, bool) {
	return provider.Instance{}, false
}

func (o observer) Strays(_, uid, id string) (out []provider.Instance) {
	listing, err := o.p.ListByTag(o.w.ctx())
	if err != nil {
		return nil
	}
	for _, i := range listing.Instances {
		if i.Marks.UID == uid && i.ID != id {
			out = append(out, i)
		}
	}
	return out
}
