package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Factory constructs a provider of one type. It never connects to the backend, because a backend
// that is down must not keep the other providers from starting. ctx applies only to the
// construction, and may carry a logger.
type Factory func(ctx context.Context, opts provider.Options) (provider.Provider, error)

// Types returns the sorted names of the provider types in factories, for use as the types argument
// of Parse.
func Types(factories map[string]Factory) []string { return slices.Sorted(maps.Keys(factories)) }

// BuildOptions are common to all providers.
type BuildOptions struct {
	Owner provider.Owner
	// Window supplies Clock, CallTimeout and Skew to every provider.
	Window provider.Window
	// Timers is the clock for the timeouts of Reload and for closing replaced providers. If it is
	// nil, the real clock is used.
	Timers clock.Clock
	// Decorate, where set, wraps each provider after its construction.
	Decorate func(name string, p provider.Provider) provider.Provider
	// Gone, if set, is called with the name of a removed provider once all calls to that provider
	// have ended. It is not called if a provider of that name has been added again. It must neither
	// block nor change the registry.
	Gone func(name string)
}

// Build constructs a provider for each of the entries. If any construction fails, it closes the
// providers that it has constructed, and returns all errors joined.
func Build(ctx context.Context, entries []Entry, factories map[string]Factory, opts BuildOptions) (*Registry, error) {
	r, skipped, err := BuildUsable(ctx, entries, factories, opts)
	if err == nil && skipped.Err != nil {
		return nil, errors.Join(skipped.Err, r.Close())
	}
	return r, err
}

// Skipped describes the providers that BuildUsable has left out.
type Skipped struct {
	// Types has the type of each skipped provider with a valid name, or "" if the type is not known.
	Types map[string]string
	// Err joins the problems of all skipped providers. It is nil if there are none.
	Err error
}

// BuildUsable is like Build, but leaves out the providers that cannot be constructed. It fails only
// if opts is invalid.
func BuildUsable(
	ctx context.Context, entries []Entry, factories map[string]Factory, opts BuildOptions,
) (*Registry, Skipped, error) {
	if err := opts.Owner.Validate(); err != nil {
		return nil, Skipped{}, err
	}
	if opts.Timers == nil {
		opts.Timers = clock.RealClock{}
	}

	r := &Registry{factories: factories, opts: opts, gone: map[string]gone{}, stop: make(chan struct{})}
	set, err := r.buildAll(ctx, entries)
	skipped := Skipped{Types: map[string]string{}, Err: err}
	for _, e := range entries {
		h, built := set[e.Name]
		if built && len(e.problems) == 0 || !label.MatchString(e.Name) {
			continue
		}
		if built {
			// The name is repeated, and either entry could be the one that owns the instances.
			r.discard(ctx, h)
			delete(set, e.Name)
		}

		skipped.Types[e.Name] = ""
		if factories[e.Type] != nil {
			skipped.Types[e.Name] = e.Type
		}
	}

	r.handles.Store(&set)
	return r, skipped, nil
}

// buildAll constructs a provider for each entry. It continues after a failure, and returns all
// errors joined.
func (r *Registry) buildAll(ctx context.Context, entries []Entry) (map[string]Handle, error) {
	set := make(map[string]Handle, len(entries))
	var errs []error
	for _, e := range entries {
		h, err := build(ctx, e, r.factories, r.opts)
		if err == nil {
			set[e.Name] = h
		}
		errs = append(errs, err)
	}
	return set, errors.Join(errs...)
}

func build(ctx context.Context, e Entry, factories map[string]Factory, opts BuildOptions) (Handle, error) {
	if err := e.problems.err(); err != nil {
		return Handle{}, err
	}

	factory, ok := factories[e.Type]
	if !ok {
		return Handle{}, fmt.Errorf("provider %q: no factory for type %q", e.Name, e.Type)
	}

	raw, err := factory(ctx, provider.Options{Name: e.Name, Block: e.Block(), Owner: opts.Owner, Window: opts.Window})
	if err != nil {
		return Handle{}, named(e, err)
	}

	h := Handle{
		Name: e.Name, Type: e.Type, Revision: revision(opts.Owner, e), MaxInstances: e.MaxInstances,
		Namespaces: slices.Clone(e.Namespaces), Provider: raw, raw: raw,
	}
	if opts.Decorate != nil {
		h.Provider = opts.Decorate(e.Name, raw)
	}
	return h, nil
}

// named adds the provider's name and line to err, unless err is a *Problem, which already has them.
func named(e Entry, err error) error {
	if _, ok := errors.AsType[*Problem](err); ok {
		return err
	}
	return fmt.Errorf("line %d: provider %q: %w", e.Line, e.Name, err)
}
