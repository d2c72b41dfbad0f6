package server

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// measured records the route, status and duration of every request.
func (m *middleware) measured(next handler) handler {
	return func(x *exchange, r *http.Request) {
		x.began = m.o.Clock.Now()
		defer func() {
			status, route := x.status, UnmatchedRoute
			if status == 0 { // a panic, to which recoverPanic responds
				status = http.StatusInternalServerError
			}
			if x.route != "" {
				route = knownMethod(r.Method) + " " + x.route
			}
			m.o.Metrics.Request(route, status, m.o.Clock.Since(x.began))
		}()
		next(x, r)
	}
}

// countLeaseRequest records the outcome and the duration of a request for a lease, from a client or
// a gateway.
func countLeaseRequest(o *Options, x *exchange, outcome string) {
	o.Metrics.LeaseRequest(outcome, x.waits, o.Clock.Since(x.began))
}

// causeOf returns the cause that has excluded the most proxies from a rejected lease request. If
// several causes exclude equally many, it returns the cause that ends soonest by itself.
func causeOf(refused *lease.NoMatchError) string {
	if refused.Expected {
		return CauseUnavailable
	}

	cause, most := CauseNoProxy, 0
	for _, c := range []struct {
		cause string
		n     int
	}{
		{CauseAtCapacity, refused.AtCapacity},
		{CauseCooldown, refused.InCooldown},
		{CauseUnavailable, refused.Unhealthy},
	} {
		if c.n > most {
			cause, most = c.cause, c.n
		}
	}
	return cause
}
