package server

import (
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

type holderView struct {
	Proxy      string   `json:"proxy"`
	Principal  string   `json:"principal"`
	Leases     int      `json:"leases"`
	Sessions   int      `json:"sessions"`
	SessionIDs []string `json:"sessionIDs,omitempty"`
}

// listHolders lists which principals hold leases on which proxy. No lease ID appears in the
// response, not even in the continue token.
func (s *leaseRoutes) listHolders(x *exchange, r *http.Request) {
	q, failure := parseHolderList(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}

	q.Keep, q.Principal = x.principal.sees, x.principal.observed()
	page, more := s.o.Ledger.Holders(q)
	next := ""
	if more {
		last := page[len(page)-1]
		next = continueAfter(last.Proxy.String() + " " + last.Principal)
	}

	s.lists.write(x, r, "holders", len(page), func(i int) any {
		h := page[i]
		return &holderView{
			Proxy:      h.Proxy.String(),
			Principal:  h.Principal,
			Leases:     h.Leases,
			Sessions:   h.Sessions,
			SessionIDs: h.SessionIDs,
		}
	}, next)
}

func parseHolderList(raw string) (q lease.HolderQuery, failure *apiError) {
	params, failure := parameters(raw, "", "limit", "continue")
	if failure != nil {
		return q, failure
	}

	if token, given := params["continue"]; given {
		proxy, principal, found := strings.Cut(position(token), " ")
		after, ok := parseObjectKey(proxy)
		if !ok || !found {
			return q, badContinue()
		}
		q.AfterProxy, q.AfterPrincipal = after, principal
	}

	q.Limit, failure = pageLimit(params)
	return q, failure
}
