package server

import (
	"errors"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const maxGatewayWait = 300 * time.Second

func (g *gatewayProtocol) acquireLease(x *exchange, r *http.Request, gateway string) {
	var in gatewayapi.LeaseRequest
	if !readMessage(x, r, &in) {
		return
	}

	req := lease.Request{
		Namespaces: in.Filter.Namespaces, Selector: in.Filter.Selector, Target: in.Host,
		Prefer: lease.PreferRotation, Schemes: lease.AllSchemes,
		Principal: in.Principal.Name, Shared: g.auth.shared(), Gateway: gateway,
		TTL: in.TTL.Duration(), Wait: min(in.Wait.Duration(), maxGatewayWait),
		Bars: in.Bars, PerRequest: in.PerRequest,
	}
	if len(in.Avoid) > 0 && !in.WaitForOther {
		req.Wait = 0
	}

	for _, name := range in.Avoid {
		key, _ := parseObjectKey(name)
		req.Avoid = append(req.Avoid, key)
	}

	for _, name := range in.PassOver {
		key, _ := parseObjectKey(name)
		req.PassOver = append(req.PassOver, key)
	}

	req.Session.MoveTo, _ = parseObjectKey(in.MoveTo)
	if in.Session != "" {
		previous, _ := parseObjectKey(in.Previous)
		req.Session = lease.Session{
			ID: in.Session, Selector: fingerprint(req.Query), Target: in.Target,
			Strict: in.Strict, Previous: previous, Replaces: in.Replaces,
			MoveTo: req.Session.MoveTo, AnyCountry: in.AnyCountry,
		}

		if e := in.PreviousExit; e != nil {
			req.Session.PreviousExit = &lease.VendorExit{Exit: e.Exit, Expires: x.began.Add(e.Left.Duration())}
		}
	}

	var granted lease.Lease
	var err error = &lease.NoMatchError{}
	if who := (Principal{
		Namespaces: in.Principal.Namespaces,
		Selector:   in.Principal.Selector,
	}); who.admits(&req.Query) {
		control := http.NewResponseController(x)
		_ = control.SetReadDeadline(time.Time{}) // a read deadline would end the wait
		_ = control.SetWriteDeadline(time.Now().Add(max(req.Wait, 0) + g.o.WriteTimeout))
		x.waits = req.Wait > 0
		granted, err = g.o.Ledger.Acquire(r.Context(), req)
	}
	g.answerAcquire(x, granted, err)
}

func (g *gatewayProtocol) answerAcquire(x *exchange, granted lease.Lease, err error) {
	var refused *lease.NoMatchError
	out, outcome := gatewayapi.LeaseResponse{}, outcomeOf(err)
	switch {
	case err == nil:
		outcome = OutcomeGranted
		out = gatewayapi.LeaseResponse{
			Epoch: g.o.Ledger.Epoch(), ID: granted.ID, Proxy: granted.Key.ID(), Name: granted.Proxy.Key.String(),
			Valid:  gatewayapi.MillisOf(granted.GatewayUntil.Sub(x.began)),
			Target: granted.Target, Resumed: granted.Resumed,
		}
		if granted.MovedFrom.Name != "" && !granted.Resumed {
			out.MovedFrom = granted.MovedFrom.String()
		}
		if e := granted.Exit; e != nil {
			out.Exit = &gatewayapi.VendorExit{Exit: e.Exit, Left: gatewayapi.MillisOf(e.Expires.Sub(g.o.Clock.Now()))}
		}
	case errors.As(err, &refused):
		g.o.Metrics.NoMatch(causeOf(refused))
		if outcome, out.Refusal = OutcomeNoMatch, gatewayapi.NothingFree; !refused.Temporary() {
			out.Refusal, out.CountryHint = gatewayapi.NothingMatches, refused.CountryHint
		}
	case errors.Is(err, lease.ErrSessionMismatch):
		out.Refusal = gatewayapi.SessionMismatch
	case errors.Is(err, lease.ErrSessionLost):
		out.Refusal = gatewayapi.SessionLost
	case errors.Is(err, lease.ErrOverloaded):
		out.Refusal = gatewayapi.Overloaded
	default:
		if errors.Is(err, lease.ErrStoreUnavailable) {
			// The response is an error and not a Refusal, so that the gateway retries while the
			// crawler's request waits.
			countLeaseRequest(g.o, x, outcome)
		}
		x.fail(ofLedger(err))
		return
	}

	countLeaseRequest(g.o, x, outcome)
	x.json(http.StatusOK, out)
}
