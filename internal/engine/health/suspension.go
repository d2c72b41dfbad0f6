package health

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// suspensions holds the time at which probes stopped, for each Proxy whose Healthy verdict is set
// aside while its credentials are missing.
type suspensions map[types.NamespacedName]time.Duration

// probedUntil updates s after a change of the Proxy under key, and returns the time until which
// that Proxy was being probed, or never. st and p may be nil.
func (s suspensions) probedUntil(key types.NamespacedName, st *state, p *fleet.Proxy, now time.Duration) time.Duration {
	until, known := s[key]
	switch {
	case st != nil:
		until = now
	case !known:
		until = never
	}

	if p != nil && p.CredentialsMissing && p.Suspended != nil {
		s[key] = until
	} else {
		delete(s, key)
	}
	return until
}

// reinstate handles a Proxy whose credentials have returned unchanged. Its suspended verdict
// applies again if it is younger than the age at which a verdict restored after a restart expires.
// Otherwise one successful probe restores the verdict, whatever successThreshold says.
func (e *Engine) reinstate(st *state, probedUntil time.Duration) {
	by := e.rulesFor(st.proxy)
	if probedUntil != never && e.now()-probedUntil < interval(st.proxy)*time.Duration(by.failureThreshold) {
		e.seed(st, *st.proxy.Suspended)
	} else {
		st.judge.oks = by.successThreshold - 1
	}
	e.schedule(st, e.now())
}
