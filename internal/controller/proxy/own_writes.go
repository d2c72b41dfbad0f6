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

// ownWriteFilter drops the watch events that the reconciler's own writes cause. Reconciling for
// each of them would repeat backend calls that were just made, or work on a version that the same
// reconcile has already overwritten. Dropping them is safe: every write uses optimistic locking, so
// its event contains nothing that the writer has not seen. The zero value is ready for use.
type ownWriteFilter struct {
	mu sync.Mutex
	// received holds the resourceVersions of the watch events that arrived during each running
	// reconcile. They are buffered because an event can arrive before the response to the write
	// that caused it.
	received map[types.NamespacedName][]string
	// expected holds the resourceVersions that the last reconcile of each Proxy wrote, and whose
	// watch events can be dropped.
	expected map[types.NamespacedName][]string
}

// begin must be called before a reconcile reads the cache. The cache may still lack the previous
// reconcile's writes, so from now on their watch events must trigger another reconcile.
func (e *ownWriteFilter) begin(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.received == nil {
		e.received, e.expected = map[types.NamespacedName][]string{}, map[types.NamespacedName][]string{}
	}
	e.received[key] = nil
	delete(e.expected, key)
}

// end must be called after a reconcile. own lists the resourceVersions that it wrote and that need
// no further reconcile, oldest first. end reports whether any other watch event arrived in the
// meantime, in which case the caller must enqueue the Proxy.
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

// shouldEnqueue reports whether a watch event must trigger a reconcile now. An event that arrives
// during a reconcile is buffered and evaluated by end.
func (e *ownWriteFilter) shouldEnqueue(key types.NamespacedName, version string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if received, running := e.received[key]; running {
		e.received[key] = append(received, version)
		return false
	}
	return !e.consume(key, version)
}

// consume reports whether version is one of the reconciler's own writes. If so, it stops expecting
// that version and all earlier ones. The caller must hold e.mu.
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

// ignorableVersions returns the resourceVersions that this reconcile wrote and that need no further
// reconcile. These are all but the last write, and the last write too if it left the Proxy in a
// steady state.
func (ps *pass) ignorableVersions(res ctrl.Result, err error) []string {
	if len(ps.writtenVersions) == 0 || err == nil && res.IsZero() && ps.isSteady() {
		return ps.writtenVersions
	}
	return ps.writtenVersions[:len(ps.writtenVersions)-1]
}

// isSteady reports whether the stored status describes a working proxy with nothing left to do. Any
// other status may be an intermediate state that needs another reconcile.
func (ps *pass) isSteady() bool {
	conditions := ps.base.Status.Conditions
	c := meta.FindStatusCondition(conditions, v1alpha1.ConditionProvisioned)
	if c == nil || meta.IsStatusConditionFalse(conditions, v1alpha1.ConditionHealthy) {
		return false
	}
	if !ps.base.Managed() {
		return c.Reason == v1alpha1.ReasonExternalEndpoint
	}

	// Some providers push instance changes. A change pushed between the Get and the status write
	// was compared with the old status and may not have triggered a reconcile, so these providers
	// always need one more reconcile.
	_, pushes := instrument.As[provider.Watcher](ps.handle.Provider)
	return !pushes && ps.observed == observedRunning &&
		c.Reason == v1alpha1.ReasonCreated && c.Message == runningMessage
}
