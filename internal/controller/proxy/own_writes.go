package proxy

import (
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// ownWriteFilter tells the watch events that repeat a pass's own writes from news. A pass for each would ask the backend again what it has
// just said, or work on an object that the same pass has overwritten since. Every write is resourceVersion-checked, so its event
// holds nothing that the writer has not seen. The zero value is ready for use.
type ownWriteFilter struct {
	mu sync.Mutex
	// received has, for each pass under way, the resourceVersions of the events since it began: one can overtake the answer to its write.
	received map[types.NamespacedName][]string
	// expected has those that a pass has written and that need no other.
	expected map[types.NamespacedName][]string
}

// begin is called before a pass reads the cache. That may still lack the last one's writes, so their events are news again.
func (e *ownWriteFilter) begin(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.received == nil {
		e.received, e.expected = map[types.NamespacedName][]string{}, map[types.NamespacedName][]string{}
	}
	e.received[key] = nil
	delete(e.expected, key)
}

// end is called after a pass with the resourceVersions that need no other, oldest first. It reports whether news came meanwhile.
func (e *ownWriteFilter) end(key types.NamespacedName, own []string) (enqueue bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(own) > 0 {
		e.expected[key] = own
	}
	for _, version := range e.received[key] {
		enqueue = !e.consume(key, version) || enqueue
	}
	delete(e.received, key)
	return enqueue
}

// shouldEnqueue reports whether an event asks for a pass now. One that comes during a pass is judged at its end.
func (e *ownWriteFilter) shouldEnqueue(key types.NamespacedName, version string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if received, running := e.received[key]; running {
		e.received[key] = append(received, version)
		return false
	}
	return !e.consume(key, version)
}

// consume reports whether version was awaited, and awaits only later ones. e.mu is held.
func (e *ownWriteFilter) consume(key types.NamespacedName, version string) bool {
	own := e.expected[key]
	i := slices.Index(own, version)
	if later := own[i+1:]; len(later) > 0 {
		e.expected[key] = later
	} else {
		delete(e.expected, key)
	}
	return i >= 0
}

// ignorableVersions returns the resourceVersions of this pass's writes after which there is nothing to do: those that it has overwritten,
// and the last if it has brought the Proxy to rest.
func (ps *pass) ignorableVersions(res ctrl.Result, err error) []string {
	if len(ps.writtenVersions) == 0 || err == nil && res.IsZero() && ps.isSteady() {
		return ps.writtenVersions
	}
	return ps.writtenVersions[:len(ps.writtenVersions)-1]
}

// isSteady reports whether the status on record is that of a proxy with which all is well. Any other may be a step on a way.
func (ps *pass) isSteady() bool {
	conditions := ps.base.Status.Conditions
	c := meta.FindStatusCondition(conditions, v1alpha1.ConditionProvisioned)
	if c == nil || meta.IsStatusConditionFalse(conditions, v1alpha1.ConditionHealthy) {
		return false
	}
	if !ps.base.Managed() {
		return c.Reason == v1alpha1.ReasonExternalEndpoint
	}
	// What a backend has pushed between Get and write was held against the old status, and may have woken nobody.
	_, pushes := instrument.As[provider.Watcher](ps.handle.Provider)
	return !pushes && ps.observed == observedRunning && c.Reason == v1alpha1.ReasonCreated && c.Message == runningMessage
}
