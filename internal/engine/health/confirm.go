package health

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// confirmationGap is the minimum time between two probes that Engine.Confirm brings forward for one
// proxy, because a vendor can refuse one host after another.
const confirmationGap = 10 * time.Second

// confirmation has what Engine.Confirm needs to know about the probes of one proxy.
type confirmation struct {
	// passed is when the last successful probe began, or never.
	passed time.Duration
	// notBefore is the earliest time to which a further probe may be brought forward.
	notBefore time.Duration
}

// Confirm reports whether the Proxy under key has passed a probe that began within the given time. If
// it has not, it is probed early, so that a later call can tell. Confirm does not block.
func (e *Engine) Confirm(key types.NamespacedName, within time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	st := e.states[key]
	if st == nil {
		return false
	}

	c := &st.confirmation
	if c.passed != never && e.now()-c.passed < within {
		return true
	}

	// After a failed probe the regular schedule applies. Further early probes would make the proxy
	// Unhealthy within seconds, although its open connections may still work.
	if st.judge.fails > 0 || st.running != nil || e.now() < c.notBefore {
		return false
	}

	c.notBefore = e.now() + confirmationGap
	e.probeEarly(st)
	return false
}
