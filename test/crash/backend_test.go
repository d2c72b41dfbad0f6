package crash

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// backend holds a world's instances. It outlives the operators.
type backend interface {
	// provider returns the provider that an operator would build if it started now. The provider's
	// changes to the backend are effects of w.
	provider(w *world) provider.Provider
	// OnCall installs the hook that chooses the fault for each call.
	OnCall(hook func(op string, ref provider.Ref) providertest.Fault)
	// Instances returns everything that creations have left, whether visible or not. The tests use
	// it to find leaks.
	Instances() []providertest.Leftover
	// others returns the remaining resources that are not instances.
	others() []string
	// InFlight returns how many calls have been sent and have not arrived yet.
	InFlight() int
	// history describes the calls that have reached the backend, if the backend records them.
	history() []string
	// Serving returns the identity of the instance that serves at an address, or "" if none does.
	Serving(ip string, port int32) (identity string)

	// id and placement translate the zone names of flows into the backend's own. The zone "" is the
	// one for a Proxy that asks for none.
	id(zone, name string) string
	placement(zone string) *v1alpha1.Placement

	// These methods change an instance without the operator's involvement.
	Stop(id, why string) bool
	Terminate(id string) bool
	Confuse(id string) bool
	Start(id string) bool
	LoseMain(id string) bool
	Vanish(id string) bool
	unread(zone string, unread bool)

	close()
}

var owner = provider.Owner{Installation: "mine", Cluster: "here"}

// backendKind is a kind of backend for worlds.
type backendKind struct {
	name string
	// visible lists the visibilities with which it is tested.
	visible []visibility
	build   func(w *world) backend
}

// memory is an in-memory cloud. Each whole Create or Delete of its provider is one effect.
type memory struct{ *providertest.Backend }

func onMemory(kind providertest.Kind) backendKind {
	return backendKind{string(kind), visibilities(), func(w *world) backend {
		return memory{providertest.NewBackend(kind, w.clock, w.vis.inMemory())}
	}}
}

func (v visibility) inMemory() providertest.BackendOptions {
	return providertest.BackendOptions{
		CreateDelay: v.delay, DeleteDelay: v.delay, BootDelay: bootDelay, Visibility: v.delay, ListLag: v.lag,
	}
}

func (m memory) provider(w *world) provider.Provider {
	return &killableProvider{Provider: m.Provider(entry, owner, w.window()), w: w}
}

func (memory) others() []string { return nil }

func (memory) history() []string { return nil }

func (memory) id(zone, name string) string { return "zones/" + zone + "/instances/" + name }

func (memory) placement(zone string) *v1alpha1.Placement {
	if zone == "" {
		return nil
	}
	return &v1alpha1.Placement{Zone: zone}
}

func (m memory) unread(zone string, unread bool) { m.SetUnread(zone, unread) }

func (memory) close() {}
