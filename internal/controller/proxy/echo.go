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

// echoes tells the watch events that repeat a pass's own writes from news. A pass for each would ask the backend again what it has
// just said, or work on an object that the same pass has overwritten since. Every write is resourceVersion-checked, so its event
// holds nothing that the writer has not seen. The zero value is ready for use.
type echoes struct {
	mu sync.Mutex
	// heard has, for each pass under way, the resourceVersions of the events since it began: one can overtake the answer to its write.
	heard map[types.NamespacedName][]string
	// awaited has those that a pass has written and that need no other.
	awaited map[types.NamespacedName][]string
}

// begin is called before a pass reads the cache. That may still lack the last one's writes, so their events are news again.
func (e *echoes) begin(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.heard == nil {
		e.heard, e.awaited = map[types.NamespacedName][]string{}, map[types.NamespacedName][]string{}
	}
	e.heard[key] = nil
	delete(e.awaited, key)
}

// end is called after a pass with the resourceVersions that need no other, oldest first. It reports whether news came meanwhile.
func (e *echoes) end(key types.NamespacedName, own []string) (news bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(own) > 0 {
		e.awaited[key] = own
	}
	for _, version := range e.heard[key] {
		news = !e.take(key, version) || news
	}
	delete(e.heard, key)
	return news
}

// news reports whether an event asks for a pass now. One that comes during a pass is judged at its end.
func (e *echoes) news(key types.NamespacedName, version string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if heard, running := e.heard[key]; running {
		e.heard[key] = append(heard, version)
		return false
	}
	return !e.take(key, version)
}

// take reports whether version was awaited, and awaits only later ones. e.mu is held.
func (e *echoes) take(key types.NamespacedName, version string) bool {
	own := e.awaited[key]
	i := slices.Index(own, version)
	if later := own[i+1:]; len(later) > 0 {
		e.awaited[key] = later
	} else {
		delete(e.awaited, key)
	}
	return i >= 0
}

// needNoPass returns the resourceVersions of this pass's writes after which there is nothing to do: those that it has overwritten,
// and the last if it has brought the Proxy to rest.
func (ps *pass) needNoPass(res ctrl.Result, err error) []string {
	if len(ps.wrote) == 0 || err == nil && res.IsZero() && ps.atRest() {
		return ps.wrote
	}
	return ps.wrote[:len(ps.wrote)-1]
}

// atRest reports whether the status on record is that of a proxy with which all is well. Any other may be a step on a way.
func (ps *pass) atRest() bool {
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
	return !pushes && ps.seen == sightRunning && c.Reason == v1alpha1.ReasonCreated && c.Message == runningMessage
}
