package instrument

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Report updates the circuit breakers of p with the results of a health check that has only just
// run. Use Begin for a check that takes time.
func Report(p provider.Provider, statuses []provider.TargetStatus) { Begin(p)(statuses) }

// Begin records the start of a health check of p (see provider.Checker). Pass the results to the
// returned function. A Ready backend has its circuit breaker reset, a denied or unreachable backend
// has it tripped (see WithGuard), and any other status changes nothing. The results of calls made
// since the check began take precedence. If p does not implement provider.Targeter, all statuses
// apply to its single backend, and the worst status counts.
//
// Neither function blocks. Both do nothing if p is not wrapped by WithGuard.
func Begin(p provider.Provider) (report func([]provider.TargetStatus)) {
	g := guardOf(p)
	if g == nil {
		return func([]provider.TargetStatus) {}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	began := g.next()
	return func(statuses []provider.TargetStatus) { g.report(began, statuses) }
}

func (g *guarded) report(began order, statuses []provider.TargetStatus) {
	found := map[string]provider.TargetStatus{}
	for _, s := range statuses {
		name := s.Target
		if g.targeter == nil {
			name = ""
		}
		if before, ok := found[name]; !ok || weight(s) > weight(before) {
			found[name] = s
		}
	}

	var opened []string
	g.mu.Lock()
	for name, s := range found {
		if s.Ready && g.target(listTarget).checkedReady(began, g.next(), g.clock.Now()) {
			opened = append(opened, listTarget)
		}
		if g.checked(name, s, began) {
			opened = append(opened, name)
		}
	}
	g.mu.Unlock()
	g.tell(opened...)
}

// weight ranks several statuses of the same backend. The highest wins: denied, then unreachable,
// then ready, then any other failure.
func weight(s provider.TargetStatus) int {
	if s.Ready {
		return 1
	}
	return 2 * int(shutBy(s))
}

// checked applies the result of a health check to one backend, and reports whether this reset the
// backend's circuit breaker.
func (g *guarded) checked(name string, s provider.TargetStatus, began order) (opened bool) {
	t, how := g.target(name), shutBy(s)
	switch {
	case s.Ready:
		return t.checkedReady(began, g.next(), g.clock.Now())
	case how == shutNot, began < t.heard, began < t.gate.openedAt:
		// The status does not trip the breaker, or is outdated: a newer call got a response, or the
		// breaker was reset since.
		return false
	case t.gate.shut == how:
		// The breaker has already tripped, and the check must not delay the next trial call. Update
		// the error text only if the reason differs from the previous check's reason.
		if t.gate.word != "" && t.gate.word != s.Reason {
			t.gate.cause = worded(s)
		}
	default:
		t.trusted = false
		t.gate.close(g.next(), g.clock.Now(), how, worded(s))
	}

	t.gate.word = s.Reason
	return false
}

// checkedReady resets the circuit breaker if it tripped before the health check began. The
// concurrency limit stays at 1 until a call gets a response.
func (t *target) checkedReady(began, now order, at time.Time) (opened bool) {
	return t.gate.shut != shutNot && began > t.gate.shutAt && t.gate.open(now, at)
}

func worded(s provider.TargetStatus) string {
	if s.Message == "" {
		return s.Reason
	}
	return s.Reason + ": " + s.Message
}

// shutBy returns the circuit breaker state that a health status calls for. Every failure that is fixed
// with a credential, a permission or a host key counts as denied. Other failures, such as a full storage
// pool or a missing network, do not trip the breaker, because the backend does respond.
func shutBy(s provider.TargetStatus) shut {
	if s.Ready {
		return shutNot
	}

	switch s.Reason {
	case provider.CheckUnauthorized, provider.CheckForbidden,
		// These reasons come from the kvm provider.
		"SSHAuthFailed", "HostKeyUnknown", "HostKeyMismatch", "HostKeyRevoked",
		"KeyUnreadable", "KnownHostsUnreadable", "HostMismatch":
		return shutDenied
	case provider.CheckUnreachable, provider.CheckTimeout, "SSHHandshakeFailed", "LibvirtUnreachable":
		return shutSilent
	}
	return shutNot
}
