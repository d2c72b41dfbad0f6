package libvirttest

import (
	"net"
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// Fault intercepts a libvirt call. It may run do to execute the real call, and the caller receives
// the error that the Fault returns. It may block.
type Fault func(call string, do func() error) error

// Wire records the calls to a libvirt daemon and injects faults into them.
type Wire struct {
	mu     sync.Mutex
	faults []*installed
	seen   []string
}

type installed struct {
	fault Fault
	match func(call string) bool
	once  bool
}

// Over returns an API that passes every call through the Wire to next.
func (w *Wire) Over(next session.API) session.API { return &wired{next, w} }

// Speak wraps a session.Options.Speak function so that all calls of the resulting client pass
// through the Wire.
func (w *Wire) Speak(speak func(net.Conn) (session.API, error)) func(net.Conn) (session.API, error) {
	return func(c net.Conn) (session.API, error) {
		api, err := speak(c)
		if err != nil {
			return nil, err
		}
		return w.Over(api), nil
	}
}

// On returns a matcher for the calls with the given names.
func On(names ...string) func(string) bool {
	return func(call string) bool {
		return slices.Contains(names, call)
	}
}

// All matches every call.
func All(string) bool { return true }

// Add applies the fault to every matching call until remove is called.
func (w *Wire) Add(match func(string) bool, f Fault) (remove func()) { return w.add(match, f, false) }

// Once applies the fault to the next matching call only.
func (w *Wire) Once(match func(string) bool, f Fault) (remove func()) { return w.add(match, f, true) }

func (w *Wire) add(match func(string) bool, f Fault, once bool) func() {
	i := &installed{f, match, once}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = append(w.faults, i)
	return func() { w.take(i) }
}

func (w *Wire) take(i *installed) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	for n, f := range w.faults {
		if f == i {
			w.faults = append(w.faults[:n:n], w.faults[n+1:]...)
			return true
		}
	}
	return false
}

// Hold blocks the next matching call, before it is executed, until release is called. reached is
// closed when that call arrives.
func (w *Wire) Hold(match func(string) bool) (reached <-chan struct{}, release func()) {
	at, free := make(chan struct{}), make(chan struct{})
	var once sync.Once
	remove := w.Once(match, func(_ string, do func() error) error {
		close(at)
		<-free
		return do()
	})
	return at, func() { once.Do(func() { remove(); close(free) }) }
}

// Seen returns the names of all calls that were made.
func (w *Wire) Seen() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]string(nil), w.seen...)
}

func (w *Wire) pass(call string, do func() error) error {
	w.mu.Lock()
	w.seen = append(w.seen, call)
	var fault Fault
	for n, f := range w.faults {
		if f.match(call) {
			fault = f.fault
			if f.once {
				w.faults = append(w.faults[:n:n], w.faults[n+1:]...)
			}
			break
		}
	}
	w.mu.Unlock()
	if fault == nil {
		return do()
	}
	return fault(call, do)
}
