package instrument

import (
	"context"
	"sync"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// WithGuard adds a concurrency limit and a circuit breaker for each backend of p, so that an
// unresponsive backend blocks neither the other backends nor the callers' workers.
// provider.Targeter names the backends. A provider without it has a single backend.
//
//   - At most 4 calls are in flight to a responsive backend. The limit is 1 if the backend has not
//     responded yet, or if its last call got no response.
//   - The circuit breaker trips if the backend is unreachable or denies access. It then rejects all
//     calls, except for one trial call after each backoff. The backoff doubles from 10 s up to 5
//     min (unreachable), or from 1 min up to 15 min (denied).
//   - The breaker is reset by the first response to a call that began after it tripped, or by a
//     successful health check (see Begin). If the backend fails again in less time than the last
//     backoff, the backoff keeps doubling.
//
// A rejected call fails at once. At the concurrency limit, the error is ErrTransient with
// provider.ReasonBusy. At a tripped breaker, it is ErrTransient with provider.ReasonUnreachable, or
// ErrDenied, and has a retry delay and a *ShutError in its chain. The call that tripped the breaker
// fails with the same message.
//
// A backend counts as denying access if a call returns ErrDenied. It counts as unreachable if a
// call fails with provider.ReasonUnreachable, or exceeds its deadline after at least a second. Any
// other result counts as a response, even an error.
//
// ListByTag queries all backends, and has its own limit and breaker. While lists are denied, all
// other calls are rejected too, until a list gets a response or a health check finds a backend
// ready. Plan is limited only if it names its backend (provider.PlanTargeter). The result
// implements provider.CredentialUpdater exactly when p does.
func WithGuard(p provider.Provider, name string, c clock.PassiveClock, opts ...GuardOption) provider.Provider {
	g := &guarded{Provider: p, name: name, clock: c, targets: map[string]*target{}, retired: map[*Retirement]struct{}{}}
	for _, o := range opts {
		o(g)
	}
	g.targeter, _ = As[provider.Targeter](p)
	g.planner, _ = As[provider.PlanTargeter](p)
	if u, ok := As[provider.CredentialUpdater](p); ok {
		return &guardedUpdater{guarded: g, updater: u}
	}
	return g
}

// GuardOption is an option of WithGuard.
type GuardOption func(*guarded)

// OnOpen makes the guard call f with the names of the provider and the backend, once each time that
// a circuit breaker is reset. target is "" if the provider does not name its backends, and for the
// breaker of ListByTag. f must not block. It may call the provider.
func OnOpen(f func(providerName, target string)) GuardOption {
	return func(g *guarded) { g.onOpen = f }
}

// OnShut makes the guard call f with the provider's name whenever a call trips a circuit breaker,
// so that a health check can find the cause. f is called with no lock held, and must not block.
func OnShut(f func(providerName string)) GuardOption {
	return func(g *guarded) { g.onShut = f }
}

// listTarget is the backend name under which ListByTag calls are limited. The NUL byte keeps it
// distinct from all real names.
const listTarget = "\x00list"

type guarded struct {
	provider.Provider
	name     string
	clock    clock.PassiveClock
	targeter provider.Targeter     // nil if the provider has a single backend
	planner  provider.PlanTargeter // nil if Plan sends no requests
	onOpen   func(providerName, target string)
	onShut   func(providerName string)
	refusals RefusalRecorder // nil if rejected calls are not counted

	mu      sync.Mutex
	last    order
	targets map[string]*target
	// inUse counts the occupied concurrency slots of all backends, plus the running Plan calls that
	// need no slot.
	inUse   int
	retired map[*Retirement]struct{}
}

// next returns the sequence number for a new event. The caller must hold g.mu.
func (g *guarded) next() order { g.last++; return g.last }

// target returns the state of the named backend, and creates it on first use. The caller must hold g.mu.
func (g *guarded) target(name string) *target {
	t := g.targets[name]
	if t == nil {
		t = &target{}
		g.targets[name] = t
	}
	return t
}

func (g *guarded) Unwrap() provider.Provider { return g.Provider }

func (g *guarded) targetOf(ref provider.Ref) string {
	if g.targeter == nil {
		return ""
	}
	return g.targeter.Target(ref)
}

func (g *guarded) Plan(ctx context.Context, req provider.CreateRequest) (id string, err error) {
	target := ""
	if g.planner != nil {
		target = g.planner.PlanTarget(req)
	}
	if target == "" {
		return g.planFreely(ctx, req)
	}
	err = g.through(ctx, "plan", "", target, func() error { id, err = g.Provider.Plan(ctx, req); return err })
	return id, err
}

func (g *guarded) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	return g.call(ctx, "create", ref, func() error { return g.Provider.Create(ctx, req, ref) })
}

func (g *guarded) Get(ctx context.Context, ref provider.Ref) (inst *provider.Instance, err error) {
	err = g.call(ctx, "get", ref, func() error { inst, err = g.Provider.Get(ctx, ref); return err })
	return inst, err
}

func (g *guarded) Delete(ctx context.Context, ref provider.Ref) error {
	return g.call(ctx, "delete", ref, func() error { return g.Provider.Delete(ctx, ref) })
}

func (g *guarded) ListByTag(ctx context.Context) (listing provider.Listing, err error) {
	err = g.through(ctx, "list", "", listTarget, func() error { listing, err = g.Provider.ListByTag(ctx); return err })
	return listing, err
}

func (g *guarded) call(ctx context.Context, op string, ref provider.Ref, do func() error) error {
	return g.through(ctx, op, ref.ID, g.targetOf(ref), do)
}

// guardedUpdater is the wrapper that WithGuard returns for a provider that can change the
// credentials of a running proxy.
type guardedUpdater struct {
	*guarded
	updater provider.CredentialUpdater
}

func (g *guardedUpdater) UpdateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	return g.call(ctx, "updatecredentials", ref, func() error { return g.updater.UpdateCredentials(ctx, ref, creds) })
}
