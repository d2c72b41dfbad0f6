package fleet

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// Latency returns the most recent known latency of p, or 0. It can be newer than Verdict.Latency,
// which changes rarely because each change causes a status write.
func (p *Proxy) Latency() time.Duration { return cmp.Or(p.recentLatency, p.Verdict.Latency) }

// SetLatency records the latest measured latency of the Proxy under key, which applies until the
// next verdict. It changes nothing if subject no longer matches the Proxy's instance, endpoint and
// credentials.
func (s *Store) SetLatency(key types.NamespacedName, subject Subject, latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.proxies[key]; old != nil && old.Subject() == subject {
		next := *old
		next.recentLatency = latency
		s.put(old, &next)
	}
}
