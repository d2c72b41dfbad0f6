package fleet

import "k8s.io/apimachinery/pkg/types"

// rotate lets a working proxy keep its old credentials after new ones were put into its Secret. The
// new credentials stay in p.Next until Promote is called, which normally happens once they have
// been seen to work.
func (p *Proxy) rotate(old *Proxy) {
	if p.Credentials == nil || old.Credentials == nil || p.UID != old.UID ||
		p.Attempt != old.Attempt || p.Endpoint != old.Endpoint ||
		p.Credentials.Revision == old.Credentials.Revision {
		return
	}
	if old.Next == nil && (old.Verdict.Health != Healthy || old.Verdict.Subject != old.Subject()) {
		return
	}
	p.Next, p.Credentials = p.Credentials, old.Credentials
}

// Promote activates the Next credentials of the Proxy under key, which must have the given
// revision. v is the verdict for the proxy with those credentials. Promote returns false and
// changes nothing if v is about another instance, endpoint or revision.
func (s *Store) Promote(key types.NamespacedName, revision string, v Verdict) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.proxies[key]
	if old == nil || old.Next == nil || old.Next.Revision != revision {
		return false
	}

	next := *old
	next.Credentials, next.Next, next.Verdict = old.Next, nil, v
	next.lastFailure = nil
	next.recentLatency = 0
	if next.Subject() != v.Subject {
		return false
	}
	s.put(old, &next)
	return true
}
