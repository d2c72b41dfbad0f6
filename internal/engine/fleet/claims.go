package fleet

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// socket is the host and port of an endpoint. Two instances cannot share a socket, whatever their
// schemes and certificates are.
type socket struct {
	host string
	port int32
}

func (e Endpoint) socket() socket { return socket{e.Host, e.Port} }

// settleClaims decides which of the Managed Proxies that record the socket e owns it, and sets
// AddressLost on the others. The Proxy that was observed last wins, because the addresses of the
// others are older information. The caller holds s.mu.
func (s *Store) settleClaims(e socket) {
	var winner *Proxy
	for _, key := range s.byAddr[e] {
		p := s.proxies[key]
		if winner == nil || claimsBefore(winner, p) {
			winner = p
		}
	}

	for _, key := range s.byAddr[e] {
		p := s.proxies[key]
		if lost := p != winner; lost != p.AddressLost {
			next := *p
			next.AddressLost = lost
			s.proxies[key] = &next
			s.notify(key)
		}
	}
}

// unclaim removes p from the Proxies that claim its host and port, if it is among them. The caller
// holds s.mu.
func (s *Store) unclaim(p *Proxy) {
	if rest := slices.DeleteFunc(s.byAddr[p.Endpoint.socket()], func(key types.NamespacedName) bool {
		return key == p.Key
	}); len(rest) > 0 {
		s.byAddr[p.Endpoint.socket()] = rest
	} else {
		delete(s.byAddr, p.Endpoint.socket())
	}
}

// claims reports whether p's endpoint is an address that a backend assigned to it, and may since
// have reassigned to another instance.
func (p *Proxy) claims() bool {
	return p.Mode == v1alpha1.ModeManaged && p.Endpoint.Host != "" && !p.Gone
}

// claimsBefore reports whether b has a better claim than a to the address that both record, because
// b was observed later. With equal times the key decides, so that the outcome does not depend on
// the order of events.
func claimsBefore(a, b *Proxy) bool {
	if !a.ObservedAt.Equal(b.ObservedAt) {
		return a.ObservedAt.Before(b.ObservedAt)
	}
	return compareKeys(a.Key, b.Key) > 0
}

// latestClaim returns a value for p.ObservedAt that is later than that of every other Proxy with the
// same host and port, and no earlier than p's own. If an instance gets another address without ever
// being seen as absent, its status does not record when that happened. Changes arrive in the order in
// which they were written, however, so the claim of p is the latest. The caller holds s.mu.
func (s *Store) latestClaim(p *Proxy) time.Time {
	at := p.ObservedAt
	for _, key := range s.byAddr[p.Endpoint.socket()] {
		if other := s.proxies[key]; key != p.Key && !other.ObservedAt.Before(at) {
			at = other.ObservedAt.Add(1)
		}
	}
	return at
}
