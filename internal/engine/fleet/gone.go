package fleet

import "k8s.io/apimachinery/pkg/types"

// Instance identifies a backend's instance, and the endpoint at which it serves.
type Instance struct {
	UID      string
	ID       string
	Attempt  int64
	Endpoint Endpoint
}

// Instance returns the instance that p's status records.
func (p *Proxy) Instance() Instance {
	return Instance{UID: p.UID, ID: p.ProviderID, Attempt: p.Attempt, Endpoint: p.Endpoint}
}

// SetGone records whether inst has stopped serving at the endpoint in the snapshot under key. The
// mark lasts as long as the snapshot describes that instance, and bridges the time until the status
// shows the change too. Both setting and clearing the mark drop the health verdict, because earlier
// probes of an address say nothing about the server that is there after it returns. SetGone returns
// false and changes nothing if the snapshot describes another instance.
func (s *Store) SetGone(key types.NamespacedName, inst Instance, gone bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.proxies[key]
	if old == nil || old.Instance() != inst {
		return false
	}
	if old.Gone == gone {
		return true
	}

	next := *old
	next.Gone, next.AddressLost, next.Verdict = gone, false, Verdict{Subject: next.Subject()}
	next.Suspended = nil
	s.put(old, &next)
	return true
}
