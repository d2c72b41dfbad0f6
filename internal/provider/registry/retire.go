package registry

import (
	"context"
	"maps"

	"github.com/go-logr/logr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	// patience is how long, in call timeouts, a removed or replaced provider stays open for a
	// reconcile that has not ended. A reconcile makes only a few calls, and each call takes at most
	// one call timeout.
	patience = 10
	// maxGone limits how many removed providers are remembered.
	maxGone = 256
)

// gone is a removed provider. It may already be closed, so it is only asked where its instances are
// (see provider.Scoper).
type gone struct {
	was  provider.Provider
	held *instrument.Retirement
}

// remove takes a provider out of the registry, which leaves its Proxies without a provider.
// Reconciles that have already begun finish on the removed provider.
func (r *Registry) remove(ctx context.Context, old Handle) {
	r.mu.Lock()
	set := maps.Clone(*r.handles.Load())
	delete(set, old.Name)
	r.handles.Store(&set)
	r.mu.Unlock()

	for name := range r.gone {
		if len(r.gone) < maxGone {
			break
		}
		delete(r.gone, name)
	}

	held := instrument.Retire(old.Provider)
	r.gone[old.Name] = gone{old.raw, held}
	r.retire(ctx, old, held)
	r.background(func() { r.tell(old.Name, held) })
}

// tell calls BuildOptions.Gone once the last call to a removed provider has ended. Any earlier, a
// late call could recreate the state that Gone cleans up.
func (r *Registry) tell(name string, held *instrument.Retirement) {
	select {
	case <-held.Drained():
	case <-r.stop:
		return
	}

	r.mu.Lock() // The lock keeps the provider from being added again between the lookup and the callback.
	defer r.mu.Unlock()
	if _, back := r.Lookup(name); !back && r.opts.Gone != nil {
		r.opts.Gone(name)
	}
}

// retire closes a provider in the background once its last call has ended, or at the latest after
// patience call timeouts.
func (r *Registry) retire(ctx context.Context, old Handle, held *instrument.Retirement) {
	late := r.opts.Timers.NewTimer(patience * r.opts.Window.CallTimeout)
	r.background(func() {
		defer late.Stop()
		select {
		case <-held.Drained():
		case <-late.C():
		case <-r.stop:
		}
		r.discard(ctx, old)
	})
}

// background runs f in a goroutine that Close waits for. If the registry is already closed, it runs
// f synchronously.
func (r *Registry) background(f func()) {
	r.mu.Lock()
	if !r.closed {
		r.retiring.Go(f)
		r.mu.Unlock()
		return
	}
	r.mu.Unlock()
	f()
}

// discard closes a provider that is not active, and logs a failure to close it.
func (r *Registry) discard(ctx context.Context, h Handle) {
	if err := closeProvider(h.raw); err != nil {
		logr.FromContextOrDiscard(ctx).Info("closing a replaced or removed provider failed",
			"provider", h.Name, "type", h.Type, "error", message.Clean(err.Error()))
	}
}
