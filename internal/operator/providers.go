package operator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/reload"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// providersFile is the content of the providers file when the operator started.
type providersFile struct {
	data    []byte
	entries []registry.Entry
	// skipped is set once the providers have been built.
	skipped registry.Skipped
}

func readProviders(path string, types []string) (f providersFile, err error) {
	if f.data, err = filewatch.Read(path, registry.MaxFileSize); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; start from config/samples/providers-config.yaml, or use a file with the line `providers: []` if you have only External proxies", err)
		}
		return f, fmt.Errorf("--providers-config: %w", err)
	}
	if f.entries, err = registry.ParseLeniently(f.data, types); err != nil {
		return f, fmt.Errorf("%s:\n%w", path, err)
	}
	return f, nil
}

// buildProviders constructs the providers that the file configures. It skips invalid ones, because a
// mistake that a reload has survived must not take the API away at the next restart.
//
// *breakerChanged is called when a provider's circuit breaker opens or closes, because the provider's
// published health is then out of date. The caller sets *breakerChanged before any component runs.
func (a *app) buildProviders(
	ctx context.Context, file *providersFile, m *metrics.Metrics, breakerChanged *func(),
) (err error) {
	opened := instrument.OnOpen(func(name, _ string) { a.core.Requeuer.Requeue(name); (*breakerChanged)() })
	shut := instrument.OnShut(func(string) { (*breakerChanged)() })
	refused := instrument.OnRefusal(m)
	a.providers, file.skipped, err = registry.BuildUsable(ctx, file.entries, a.o.factories(), registry.BuildOptions{
		Owner:  a.owner,
		Window: provider.Window{Clock: a.clock, CallTimeout: a.o.callTimeout, Skew: a.o.skewAllowance},
		Timers: a.clock,
		// The reload has already deleted the metrics of a removed provider. Delete them again after
		// the provider's last call, because a reconcile that was still running may have counted its
		// result since.
		Gone: m.ProviderGone,
		Decorate: func(name string, p provider.Provider) provider.Provider {
			return Decorate(name, p, a.clock, m, opened, shut, refused)
		},
	})
	if err == nil && file.skipped.Err != nil && a.o.installationsFile != "" {
		// Only epx up sets that file. It shows the error to the user who is waiting for the start.
		err = errors.Join(file.skipped.Err, a.providers.Close())
	}
	if err != nil {
		return fmt.Errorf("%s:\n%w", a.o.providersConfig, err)
	}
	return nil
}

// providerReloader keeps the running providers in line with the providers file.
type providerReloader struct {
	*reload.Reloader
	// refresh publishes the health of the providers again. It is set before the reloader starts.
	refresh func()
}

func (a *app) reloader(file providersFile, m *metrics.Metrics) (*providerReloader, error) {
	recorder, err := metrics.NewReloads(ctrlmetrics.Registry, a.clock.Now())
	if err != nil {
		return nil, err
	}

	use := reload.InUse{Live: a.mgr.GetAPIReader(), Namespace: a.o.namespace, Timeout: a.o.callTimeout}
	r := &providerReloader{}
	r.Reloader = reload.New(reload.Options{
		Path: a.o.providersConfig, Known: file.data, Skipped: file.skipped, Types: registry.Types(a.o.factories()),
		Registry: a.providers, InUse: use.IDs,
		Clock: a.clock, Log: a.mgr.GetLogger().WithName("providers"), Metrics: recorder,
		OnReload: func(c reload.Changes) {
			// Tell the observer, which lists each provider's instances, about the new configuration
			// before any Proxy is requeued, because it reports the instances of the rebuilt providers.
			a.core.Observer.Nudge()
			for _, name := range slices.Concat(c.Added, c.Changed, c.Removed) {
				a.core.Requeuer.Requeue(name)
			}
			for _, name := range c.Removed {
				m.ProviderGone(name)
			}
			r.refresh()
		},
	})
	return r, nil
}
