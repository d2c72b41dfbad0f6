package registry

import (
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Handle is one named provider.
type Handle struct {
	Name string
	Type string
	// Revision is 16 hex digits that change when the provider's configuration changes. Comments and
	// the order of keys do not affect it.
	Revision string
	// MaxInstances limits how many Proxies may have an instance of this provider recorded in their
	// status. 0 means no limit.
	MaxInstances int32
	// Namespaces that may use the provider; empty means all.
	Namespaces []string
	Provider   provider.Provider

	raw provider.Provider
}

// Allowed reports whether Proxies of the namespace may use the provider.
func (h Handle) Allowed(namespace string) bool {
	return len(h.Namespaces) == 0 || slices.Contains(h.Namespaces, namespace)
}

// Registry finds providers by name. It is safe for concurrent use. Readers see a consistent set of
// providers, because every change replaces the whole map atomically.
type Registry struct {
	handles   atomic.Pointer[map[string]Handle]
	factories map[string]Factory
	opts      BuildOptions

	// reloading ensures that only one Reload runs at a time, and guards gone.
	reloading sync.Mutex
	// gone remembers removed providers, so that a provider that is added again under the same name
	// can be checked against the old one.
	gone map[string]gone

	// mu is held while handles is replaced, and guards closed. Until the registry is closed,
	// retiring tracks its background goroutines.
	mu       sync.Mutex
	closed   bool
	stop     chan struct{}
	retiring sync.WaitGroup
}

// Lookup returns the provider of that name.
func (r *Registry) Lookup(name string) (Handle, bool) {
	h, ok := (*r.handles.Load())[name]
	return h, ok
}

// Names returns the names of all providers, sorted.
func (r *Registry) Names() []string { return slices.Sorted(maps.Keys(*r.handles.Load())) }

// All returns all providers, sorted by name.
func (r *Registry) All() []Handle {
	set := *r.handles.Load()
	all := make([]Handle, 0, len(set))
	for _, name := range slices.Sorted(maps.Keys(set)) {
		all = append(all, set[name])
	}
	return all
}

// Close empties the registry and closes every provider that implements io.Closer. This includes
// providers that a Reload has removed or replaced and that still have calls in flight. Close blocks
// until the providers' Close methods return, and leaves it to each provider to finish its calls.
// Calling it again does nothing.
func (r *Registry) Close() error {
	r.mu.Lock()
	first := !r.closed
	r.closed = true
	set := *r.handles.Swap(&map[string]Handle{})
	r.mu.Unlock()
	if first {
		close(r.stop)
	}

	var errs []error
	for _, name := range slices.Sorted(maps.Keys(set)) {
		errs = append(errs, closeProvider(set[name].raw))
	}
	r.retiring.Wait()
	return errors.Join(errs...)
}

func closeProvider(p provider.Provider) error {
	if c, ok := p.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
