package registry

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// maxExchanges limits how many providers are added or replaced concurrently, because each change
// lists Proxies from the API server.
const maxExchanges = 8

// Reload makes entries the active configuration. A provider whose revision is unchanged is kept,
// and so is its Handle.
//
// If any provider cannot be built, nothing changes, and Result.Err is set. The change of a single
// provider is rejected if instances in use would be outside its new scope or would be looked for in
// another location, if that cannot be determined, or if its calls in flight do not end in time.
// That provider then keeps its old configuration, and all other changes take effect. A provider
// that is missing from entries is removed even if it has instances in use.
//
// Calls in flight finish on the old provider, which is closed in the background after the last call.
// Reload blocks while it calls inUse and while it waits for the calls to changed providers. For every 8
// changed providers, this takes at most about two call timeouts plus two calls of inUse. Only one Reload
// runs at a time. If ctx ends, the remaining changes are rejected. ctx may carry a logger.
func (r *Registry) Reload(ctx context.Context, entries []Entry, inUse InUse) Result {
	r.reloading.Lock()
	defer r.reloading.Unlock()

	now := *r.handles.Load()
	fresh := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool {
		return now[e.Name].Revision == revision(r.opts.Owner, e)
	})
	built, err := r.buildAll(ctx, fresh)
	if err != nil {
		for _, h := range built {
			r.discard(ctx, h)
		}
		return Result{Err: err}
	}

	var out Result
	keep := make(map[string]struct{}, len(entries))
	for _, e := range entries {
		keep[e.Name] = struct{}{}
	}

	for _, name := range slices.Sorted(maps.Keys(now)) {
		if _, stays := keep[name]; !stays {
			r.remove(ctx, now[name])
			out.Removed = append(out.Removed, name)
		}
	}

	var mu sync.Mutex
	var all sync.WaitGroup
	slots := make(chan struct{}, maxExchanges)
	for name, next := range built {
		old, had := now[name]
		all.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()

			var refused *Refusal
			if had {
				refused = r.exchange(ctx, old, next, inUse)
			} else {
				refused = r.add(ctx, next, inUse)
			}

			if refused != nil {
				r.discard(ctx, next)
			}
			mu.Lock()
			defer mu.Unlock()

			switch {
			case refused != nil:
				out.Refused = append(out.Refused, *refused)
			case had:
				out.Changed = append(out.Changed, name)
			default:
				out.Added = append(out.Added, name)
			}
		})
	}

	all.Wait()
	slices.Sort(out.Added)
	slices.Sort(out.Changed)
	slices.SortFunc(out.Refused, func(a, b Refusal) int { return cmp.Compare(a.Name, b.Name) })
	for _, name := range out.Added {
		delete(r.gone, name)
	}
	return out
}

// add activates a provider whose name is not in the registry. Proxies may already refer to the
// name, and may have instances from an earlier provider of that name.
func (r *Registry) add(ctx context.Context, next Handle, inUse InUse) *Refusal {
	before, was := r.gone[next.Name]
	if was {
		// A reconcile that began on the removed provider may still record a new instance in a
		// Proxy's status, so wait for it.
		if refused := r.drained(ctx, next.Name, before.held); refused != nil {
			return refused
		}
	}

	if refused := r.disowns(ctx, before.was, next, inUse); refused != nil {
		return refused
	}
	return r.put(next)
}

// exchange replaces old with next, unless next could not manage an instance that is in use. It
// checks this twice. Before the second check, it blocks new reconciles on old and waits for running
// reconciles to end, so that no instance can be recorded between the check and the replacement.
func (r *Registry) exchange(ctx context.Context, old, next Handle, inUse InUse) *Refusal {
	if refused := r.disowns(ctx, old.raw, next, inUse); refused != nil {
		return refused // Reject early, before any calls are blocked.
	}

	held := instrument.Retire(old.Provider)
	refused := r.drained(ctx, old.Name, held)
	if refused == nil {
		refused = r.disowns(ctx, old.raw, next, inUse)
	}
	if refused == nil {
		refused = r.put(next)
	}

	if refused != nil {
		held.Resume()
		return refused
	}
	r.retire(ctx, old, held)
	return nil
}

// drained waits until the old provider has no call in flight and no running reconcile can start
// another call. It gives up after two call timeouts, or when ctx ends.
func (r *Registry) drained(ctx context.Context, name string, held *instrument.Retirement) *Refusal {
	late := r.opts.Timers.NewTimer(2 * r.opts.Window.CallTimeout)
	defer late.Stop()

	select {
	case <-held.Drained():
		return nil
	case <-late.C():
	case <-ctx.Done():
	}
	return refuse(name, Busy,
		"calls that use the previous configuration are still running; it stays active and the change will be retried")
}

// put makes h the active provider for its name.
func (r *Registry) put(h Handle) *Refusal {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.closed {
		return refuse(h.Name, Busy, "the operator is stopping")
	}

	set := maps.Clone(*r.handles.Load())
	set[h.Name] = h
	r.handles.Store(&set)
	return nil
}
