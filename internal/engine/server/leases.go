package server

import (
	"encoding/json/jsontext"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// leaseRoutes grants, shows, renews and ends leases and sessions.
type leaseRoutes struct {
	o     *Options
	auth  *authenticator
	lists *listWriter
}

// listLeases lists the caller's own leases without credentials.
func (s *leaseRoutes) listLeases(x *exchange, r *http.Request) {
	after, limit, failure := parseLeaseList(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}

	page, next := s.o.Ledger.Leases(x.principal.Name, after, limit)
	page = slices.DeleteFunc(page, func(l lease.Lease) bool { return !x.principal.sees(l.Proxy) })
	s.lists.write(x, r, "leases", len(page), func(i int) any {
		v := s.viewLease(page[i])
		v.Proxy.Auth = nil
		return v
	}, continueAfter(next))
}

func parseLeaseList(raw string) (after string, limit int, failure *apiError) {
	params, failure := parameters(raw, "", "limit", "continue")
	if failure != nil {
		return "", 0, failure
	}

	if token, given := params["continue"]; given {
		if after = position(token); !lease.ValidID(after) {
			return "", 0, badContinue()
		}
	}
	limit, failure = pageLimit(params)
	return after, limit, failure
}

func (s *leaseRoutes) getLease(x *exchange, r *http.Request) {
	l, err := s.o.Ledger.Get(r.PathValue("id"), x.principal.Name)
	if err != nil {
		x.fail(ofLedger(err))
		return
	}
	s.answerLease(x, l)
}

// answerLease responds with the lease l, or with an error if the principal may no longer see its proxy.
func (s *leaseRoutes) answerLease(x *exchange, l lease.Lease) {
	if !x.principal.sees(l.Proxy) {
		x.fail(proxyGone())
		return
	}

	v := s.viewLease(l)
	// Omit the proxy's credentials if they would let the principal bypass a gateway that it must
	// use, or that meters its traffic. The gateway's sessions are leases too.
	if !x.principal.mayLease() || !l.Direct && s.metered(l) {
		v.Proxy.Auth = nil
	}
	x.json(http.StatusOK, v)
}

// metered reports whether a Budget covers the traffic of l, or may do so because the Budgets are
// not known yet.
func (s *leaseRoutes) metered(l lease.Lease) bool {
	budgets := s.o.Budgets.Budgets()
	return budgets == nil || !l.Proxy.Clears(budgets.Bars(l.Principal))
}

// checkRenewal returns why principal must not renew l, or nil.
func (s *leaseRoutes) checkRenewal(principal *Principal, l lease.Lease) *apiError {
	switch {
	case !principal.sees(l.Proxy):
		return proxyGone()
	case s.o.Budgets.Budgets() == nil:
		return notLeader()
	case s.metered(l):
		return coveredByBudget()
	}
	return nil
}

type renewBody struct {
	TTLSeconds jsontext.Value `json:"ttlSeconds"`
}

func (s *leaseRoutes) renewLease(x *exchange, r *http.Request) {
	if !x.principal.mayLease() {
		x.fail(gatewayOnly(&x.principal))
		return
	}

	var body renewBody
	if _, failure := decode(r, &body); failure != nil {
		x.fail(failure)
		return
	}

	ttl, failure := s.ttl(body.TTLSeconds)
	if failure != nil {
		x.fail(failure)
		return
	}

	id := r.PathValue("id")
	if l, err := s.o.Ledger.Get(id, x.principal.Name); err == nil {
		if failure = s.checkRenewal(&x.principal, l); failure != nil {
			x.fail(failure)
			return
		}
	}

	l, err := s.o.Ledger.Renew(r.Context(), id, x.principal.Name, ttl)
	if err != nil {
		x.fail(ofLedger(err))
		return
	}
	s.answerLease(x, l)
}

func (s *leaseRoutes) releaseLease(x *exchange, r *http.Request) {
	x.done(s.o.Ledger.Release(r.PathValue("id"), x.principal.Name))
}
