package fleet

import (
	"cmp"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// Failure is why a probe has failed. Reason and Message are as in a Verdict. The zero value stands
// for no failure.
type Failure struct {
	Reason, Message string
	// Unquoted is Message without the proxy's own words, which can change with each probe. It can be
	// empty if there are none.
	Unquoted string
}

// isLike reports whether two failures differ at most in the proxy's own words.
func (f Failure) isLike(other Failure) bool {
	return f.Reason == other.Reason && cmp.Or(f.Unquoted, f.Message) == cmp.Or(other.Unquoted, other.Message)
}

// Failure returns the cause of an Unhealthy verdict, and otherwise why the last probe has failed,
// if it has.
func (p *Proxy) Failure() Failure {
	switch {
	case p.Verdict.Health == Unhealthy:
		return Failure{Reason: p.Verdict.Reason, Message: p.Verdict.Message}
	case p.lastFailure != nil && !p.Gone:
		return *p.lastFailure
	}
	return Failure{}
}

// SetFailure records why the last probe of the Proxy under key has failed, where a zero f means success.
// It changes nothing if subject no longer matches the Proxy's instance, endpoint and credentials,
// or if only the proxy's own words are new.
func (s *Store) SetFailure(key types.NamespacedName, subject Subject, f Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.proxies[key]
	if old == nil || old.Subject() != subject || ptr.Deref(old.lastFailure, Failure{}).isLike(f) {
		return
	}

	next := *old
	next.lastFailure = nil
	if f != (Failure{}) {
		next.lastFailure = new(f)
	}
	s.put(old, &next)
}
