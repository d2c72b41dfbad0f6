package operator

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
)

// clockMonitor returns the runnable that compares this host's clock with the API server's.
func (a *app) clockMonitor() *serverclock.Monitor {
	return &serverclock.Monitor{
		Clock: a.serverClock, Ticker: a.clock, Log: a.mgr.GetLogger().WithName("clock"),
		Ask: func(ctx context.Context) error {
			_, err := contact(ctx, a.mgr, firstTimeout)
			return err
		},
		// Only a reconcile corrects the times in a Proxy's status, and pools rely on them.
		OnSet: func() {
			for _, name := range a.providers.Names() {
				a.core.Requeuer.Requeue(name)
			}
		},
	}
}
