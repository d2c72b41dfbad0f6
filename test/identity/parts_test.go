package identity

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// providerList has the providers of an operator.
type providerList []registry.Handle

func (e providerList) All() []registry.Handle { return e }

func (e providerList) Lookup(name string) (h registry.Handle, ok bool) {
	for _, h := range e {
		if h.Name == name {
			return h, true
		}
	}
	return h, false
}

// stopKey is the key under which a context carries its own cancel function.
type stopKey struct{}

// listOnce wraps an operator's providers, so that the first list cancels the context that it was
// called with. That turns the observer's loop into a plain call, which returns once the list is
// processed. No goroutine is left, and no time passes.
type listOnce struct{ providerList }

func (e listOnce) All() []registry.Handle {
	h := e.providerList[0]
	h.Provider = lastList{h.Provider}
	return []registry.Handle{h}
}

type lastList struct{ provider.Provider }

func (p lastList) ListByTag(ctx context.Context) (provider.Listing, error) {
	if stop, ok := ctx.Value(stopKey{}).(context.CancelFunc); ok {
		defer stop()
	}
	return p.Provider.ListByTag(ctx)
}

// storedVerdicts replaces the health engine for the reconciler, and reads the verdicts from the store.
type storedVerdicts struct{ o *operator }

func (a storedVerdicts) Verdict(key types.NamespacedName) (fleet.Verdict, bool) {
	p := a.o.store.Get(key)
	if p == nil {
		return fleet.Verdict{}, false
	}
	return p.Verdict, true
}

func (a storedVerdicts) Replaceable(types.NamespacedName, fleet.Subject) (replaceable, unsure bool) {
	return false, false
}

type noEvents struct{}

func (noEvents) Eventf(_, _ runtime.Object, _, _, _, _ string, _ ...any) {}

type noMetrics struct{}

func (noMetrics) ProviderRequest(string, string, string, time.Duration) {}
