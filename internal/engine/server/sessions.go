package server

import (
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// fingerprint returns a hash of the namespaces and selector of q. The hash is stable, because fmt
// prints a map sorted by key.
func fingerprint(q lease.Query) [16]byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", q.Namespaces, q.Selector))
	return [16]byte(sum[:])
}

// ofSession adapts the handler of a lease route to a session route. The handler gets the current or
// last lease of the session in the path.
func (s *leaseRoutes) ofSession(next handler) handler {
	return func(x *exchange, r *http.Request) {
		r.SetPathValue("id", s.o.Ledger.SessionLease(x.principal.Name, r.PathValue("id")))
		next(x, r)
	}
}

func (s *leaseRoutes) endSession(x *exchange, r *http.Request) {
	x.doneOnceApplied(r, s.o.Ledger, s.o.Ledger.EndSession(r.Context(), x.principal.Name, r.PathValue("id")))
}
