package operator

import (
	"context"
	"slices"
	"strings"

	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/providerhealth"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/reload"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// monitor returns the component that checks the providers and publishes their health.
func (a *app) monitor(reloader *reload.Reloader) (*providerhealth.Monitor, error) {
	recorder, err := metrics.NewProviderHealth(ctrlmetrics.Registry)
	if err != nil {
		return nil, err
	}

	return providerhealth.New(providerhealth.Options{
		Providers: monitoredProviders{a.providers, reloader},
		Live:      a.mgr.GetAPIReader(), Client: a.mgr.GetClient(), Clock: a.clock, Owner: a.owner,
		Interval: a.o.checkInterval, ReportInterval: a.o.reportInterval,
		OnCheck:       func(h registry.Handle) func([]provider.TargetStatus) { return instrument.Begin(h.Provider) },
		ConfigProblem: reloader.Problem, Secrets: message.NewSecrets([]string{a.o.discoveryToken}, nil),
		Metrics: recorder, Events: a.events,
	})
}

// monitoredProviders adds the providers that were skipped at the start to the active ones, so that
// they keep their ProviderHealth. No other component sees them.
type monitoredProviders struct {
	active   *registry.Registry
	reloader *reload.Reloader
}

// All implements providerhealth.Providers.
func (m monitoredProviders) All() []registry.Handle {
	// Read the skipped providers first, so that one that is being activated is in at least one list.
	skipped := m.reloader.Skipped()
	all := m.active.All()
	for _, h := range all {
		delete(skipped, h.Name)
	}

	for name, typ := range skipped {
		all = append(all, skippedHandle(name, typ))
	}
	slices.SortFunc(all, func(a, b registry.Handle) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Lookup implements providerhealth.Providers.
func (m monitoredProviders) Lookup(name string) (registry.Handle, bool) {
	typ, skipped := m.reloader.Skipped()[name]
	if h, ok := m.active.Lookup(name); ok || !skipped {
		return h, ok
	}
	return skippedHandle(name, typ), true
}

func skippedHandle(name, typ string) registry.Handle {
	return registry.Handle{Name: name, Type: typ, Provider: skippedProvider{}}
}

// skippedProvider supports only Check, which is all that the monitor calls.
type skippedProvider struct{ provider.Provider }

// Check implements provider.Checker.
func (skippedProvider) Check(context.Context) []provider.TargetStatus {
	return []provider.TargetStatus{{
		Target: "configuration", Reason: v1alpha1.ReasonInvalidConfiguration,
		Message: "the operator has started without this provider and leaves its instances alone; the condition ConfigurationAccepted says why",
	}}
}
