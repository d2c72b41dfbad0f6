package instrument

import (
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Retirement tracks the draining of a provider that is being replaced or removed.
type Retirement struct {
	guard   *guarded
	drained chan struct{}
}

// Retire rejects new calls to p with ErrTransient and provider.ReasonBusy, so that p can be
// replaced. A series of calls (see WithPass) that already holds a concurrency slot may make any
// further calls until it ends. The reconciler calls Reserve before it records a new instance in a
// Proxy's status, so once Drained is closed, no more instances of p can be recorded. Retire does
// not block. If p is not wrapped by WithGuard, no call is rejected, and Drained is closed at once.
func Retire(p provider.Provider) *Retirement {
	r := &Retirement{guard: guardOf(p), drained: make(chan struct{})}
	if r.guard == nil {
		close(r.drained)
		return r
	}

	r.guard.mu.Lock()
	defer r.guard.mu.Unlock()

	r.guard.retired[r] = struct{}{}
	if r.guard.inUse == 0 {
		close(r.drained)
	}
	return r
}

// Drained returns a channel that is closed once no call is in flight, including ListByTag and Plan,
// and no concurrency slot is held. The channel stays closed.
func (r *Retirement) Drained() <-chan struct{} {
	return r.drained
}

// Resume lets calls through again, unless another Retirement is still active. It does not block,
// and a second call has no effect.
func (r *Retirement) Resume() {
	if r.guard == nil {
		return
	}
	r.guard.mu.Lock()
	defer r.guard.mu.Unlock()
	delete(r.guard.retired, r)
}

// use adds n to the number of slots in use. At zero, it marks all retirements as drained. The
// caller must hold g.mu.
func (g *guarded) use(n int) {
	if g.inUse += n; g.inUse > 0 {
		return
	}

	for r := range g.retired {
		select {
		case <-r.drained: // The channel is already closed.
		default:
			close(r.drained)
		}
	}
}

// retiring returns an error if the provider is being drained, unless ps already holds a concurrency
// slot. The caller must hold g.mu.
func (g *guarded) retiring(ps *pass, op, id string) error {
	if len(g.retired) == 0 || ps != nil && ps.holdsAny(g) {
		return nil
	}
	err := errors.New("the provider is being reloaded")
	return provider.Wrap(provider.ErrTransient, op, g.name, id, err).WithReason(provider.ReasonBusy)
}

// guardOf returns the decorator that WithGuard put around p, or nil if there is none.
func guardOf(p provider.Provider) *guarded {
	if g, ok := As[interface{ guard() *guarded }](p); ok {
		return g.guard()
	}
	return nil
}

func (g *guarded) guard() *guarded { return g }
