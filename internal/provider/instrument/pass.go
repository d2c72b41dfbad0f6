package instrument

import (
	"context"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// WithPass returns a context for a series of sequential calls, such as one reconcile. The first
// call to a backend takes a concurrency slot, and the later calls reuse it, so that a series is not
// rejected halfway. end releases the slots.
func WithPass(ctx context.Context) (pctx context.Context, end func()) {
	ps := &pass{places: map[place]order{}}
	return context.WithValue(ctx, passKey{}, ps), ps.end
}

// Reserve takes the concurrency slot for the backend of ref in advance, so that the caller does not
// write a status update for a call that is then rejected. It returns the error that the call would
// be rejected with. It does nothing unless ctx comes from WithPass and p from WithGuard.
func Reserve(ctx context.Context, p provider.Provider, ref provider.Ref) error {
	g, ok := As[interface {
		reserve(ctx context.Context, ref provider.Ref) error
	}](p)
	if !ok {
		return nil
	}
	return g.reserve(ctx, ref)
}

func (g *guarded) reserve(ctx context.Context, ref provider.Ref) error {
	if ctx.Value(passKey{}) == nil {
		return nil
	}
	_, _, _, err := g.enter(ctx, "create", ref.ID, g.targetOf(ref))
	return err
}

// Silent reports whether the circuit breaker of ref's backend has tripped because the backend does
// not respond. A caller that holds a slot at that backend is then making the trial call. Silent
// does not block, and returns false if p is not wrapped by WithGuard.
func Silent(p provider.Provider, ref provider.Ref) bool {
	g := guardOf(p)
	if g == nil {
		return false
	}
	name := g.targetOf(ref)
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.target(name).gate.shut == shutSilent
}

type passKey struct{}

type place struct {
	guard  *guarded
	target string
}

type pass struct {
	mu     sync.Mutex
	places map[place]order // the slots held, each with the sequence number at which it was taken
}

// holds reports whether this series of calls has a concurrency slot at the backend, and the
// sequence number at which it took the slot.
func (p *pass) holds(g *guarded, target string) (since order, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, ok = p.places[place{g, target}]
	return since, ok
}

// holdsAny reports whether this series of calls has a concurrency slot at any backend of g.
func (p *pass) holdsAny(g *guarded) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for at := range p.places {
		if at.guard == g {
			return true
		}
	}
	return false
}

func (p *pass) keep(g *guarded, target string, since order) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.places[place{g, target}] = since
}

func (p *pass) end() {
	p.mu.Lock()
	places := p.places
	p.places = map[place]order{}
	p.mu.Unlock() // Unlock before calling leave, because other code takes the guard's lock first and p.mu second.
	for at := range places {
		at.guard.leave(at.target)
	}
}
