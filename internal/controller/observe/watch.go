package observe

import (
	"context"
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// told is a watch event that arrived after the last list call began.
type told struct {
	provider.Change
	at time.Time
}

// watches holds the running watches, by provider name.
type watches struct {
	all     sync.WaitGroup
	running map[string]*watching
}

// watching is the running watch of one provider.
type watching struct {
	of   provider.Provider
	mu   sync.Mutex // held while a watch event is being handled
	stop context.CancelFunc
}

// end stops the watch. Events that it delivers afterwards are ignored, because its replacement may
// already have delivered newer events.
func (w *watching) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stop()
}

// follow starts a watch for each provider that supports it, and stops the watches of removed or
// reconfigured providers. It returns the names of the providers that are new or reconfigured.
func (o *Observer) follow(ctx context.Context, w *watches, handles []registry.Handle) (fresh map[string]struct{}) {
	now := make(map[string]registry.Handle, len(handles))
	for _, h := range handles {
		now[h.Name] = h
	}

	for name, r := range w.running {
		if now[name].Provider != r.of {
			r.end()
			delete(w.running, name)
		}
	}

	fresh = o.adopt(handles)
	for name, h := range now {
		watcher, can := instrument.As[provider.Watcher](h.Provider)
		if _, runs := w.running[name]; runs || !can {
			continue
		}

		ctx, stop := context.WithCancel(ctx)
		r := &watching{of: h.Provider, stop: stop}
		w.running[name] = r
		w.all.Go(func() {
			watcher.Watch(ctx, func(c provider.Change) {
				r.mu.Lock()
				defer r.mu.Unlock()
				if ctx.Err() == nil {
					o.hear(name, c)
				}
			})
		})
	}

	o.forget()
	return fresh
}

// adopt makes handles the current providers, drops the cached data of removed providers, and
// returns the names of new or reconfigured providers. A reconfigured provider keeps its cached list
// until it is listed again, because the instances in use are still the same.
func (o *Observer) adopt(handles []registry.Handle) (fresh map[string]struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()

	before := o.current
	o.current, fresh = make(map[string]provider.Provider, len(handles)), map[string]struct{}{}
	for _, h := range handles {
		o.current[h.Name] = h.Provider
		if before[h.Name] != h.Provider {
			fresh[h.Name] = struct{}{}
		}
	}

	for name := range before {
		if o.current[name] == nil {
			delete(o.seen, name)
			delete(o.told, name)
			o.o.Metrics.ProviderGone(name)
		}
	}
	return fresh
}

// hear handles a watch event from a provider. If the instance no longer serves at its recorded
// address, hear immediately marks the Proxy as unavailable in the store. It also triggers a
// reconcile if the event affects the Proxy.
func (o *Observer) hear(name string, c provider.Change) {
	inst := &c.Instance
	o.remember(name, c)
	key := types.NamespacedName{Namespace: inst.Marks.Namespace, Name: inst.Marks.Name}
	p := o.o.Store.Get(key)
	if p == nil || p.UID != inst.Marks.UID || p.Provider != name || p.Attempt == 0 {
		return
	}

	switch {
	case p.ProviderID != inst.ID, inst.Marks.Attempt < p.Attempt:
		// This is not the Proxy's current instance, and the next list call will find it. Only its
		// deletion matters now, because the reconciler may be waiting for that.
		if c.Gone {
			o.o.Wake(key)
		}
	case inst.Marks.Attempt > p.Attempt:
		o.o.Wake(key)
	default:
		// An instance in StateUnknown may or may not be serving, so leave the Proxy's availability
		// as it is.
		if p.Endpoint.Host != "" && (c.Gone || inst.State != provider.StateUnknown) {
			o.o.Store.SetGone(key, p.Instance(), c.Gone || left(p, inst))
		}
		if c.Gone || differs(p, *inst) {
			o.o.Wake(key)
		}
	}
}

// left reports whether the recorded instance no longer serves at the recorded address.
func left(p *fleet.Proxy, inst *provider.Instance) bool {
	return inst.State != provider.StateRunning || inst.IP != p.Endpoint.Host || inst.Port != p.Endpoint.Port
}

// remember caches a watch event until the next list call supersedes it.
func (o *Observer) remember(name string, c provider.Change) {
	o.mu.Lock()
	defer o.mu.Unlock()

	// A new watch reports every instance, mostly unchanged since the last list. Skip such events to
	// save memory.
	for _, listed := range o.seen[name].byUID[c.Instance.Marks.UID] {
		if listed.ID == c.Instance.ID && !c.Gone && alike(&listed, &c.Instance) {
			delete(o.told[name], c.Instance.ID)
			return
		}
	}

	if o.told[name] == nil {
		o.told[name] = map[string]told{}
	}
	o.told[name][c.Instance.ID] = told{c, o.o.Clock.Now()}
}

// alike reports whether two observations of an instance agree on all fields that the Proxy's status
// records.
func alike(a, b *provider.Instance) bool {
	return a.State == b.State && a.IP == b.IP && a.Port == b.Port &&
		a.ExitAddress == b.ExitAddress && a.Marks == b.Marks &&
		a.Identity == b.Identity
}

// outdate drops the provider's cached watch events that arrived before the time asked. The caller
// must hold o.mu.
func (o *Observer) outdate(name string, asked time.Time) {
	maps.DeleteFunc(o.told[name], func(_ string, t told) bool { return t.at.Before(asked) })
}

// forget drops watch events older than two intervals, so that they do not pile up while list calls
// fail. Such events are never read again, because a cached list of that age has expired too.
func (o *Observer) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name := range o.told {
		o.outdate(name, o.o.Clock.Now().Add(-2*o.o.Interval))
	}
}
