package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// apiError is an error response. Its message may name fields and parameters, but never their values.
type apiError struct {
	status  int
	code    string
	message string
}

// Error implements error.
func (e *apiError) Error() string { return e.code + ": " + e.message }

type errorBody struct {
	Error   string `json:"error"`
	Message string `json:"message"`
}

func invalid(format string, args ...any) *apiError {
	return &apiError{http.StatusBadRequest, "invalid_request", fmt.Sprintf(format, args...)}
}

func notFound(message string) *apiError {
	return &apiError{http.StatusNotFound, "not_found", message}
}

func noSuchProxy() *apiError { return notFound("there is no such proxy") }

func tooLarge() *apiError {
	return &apiError{
		http.StatusRequestEntityTooLarge, "too_large",
		fmt.Sprintf("the body is larger than %d bytes", maxBodyBytes),
	}
}

func notLeader() *apiError {
	return &apiError{
		http.StatusServiceUnavailable, "not_leader",
		"this replica is not the leader or is still starting; reconnect and retry",
	}
}

// notServing returns the error of notLeader, extended with the kinds of object that the operator
// cannot read. A leader that has never read the Sites or Budgets does not serve its status, so
// clients can learn that reason only from this error.
func notServing(unreadable []client.UnreadableKind) *apiError {
	err := notLeader()
	for _, kind := range unreadable {
		err.message += "; it cannot read " + kind.Kind + " objects from Kubernetes, and its log says why"
	}
	return err
}

func proxyGone() *apiError {
	return &apiError{
		http.StatusGone, "proxy_gone",
		"the leased proxy was replaced or deleted, or your token no longer has access to it; request a new lease",
	}
}

func gatewayOnly(p *Principal) *apiError {
	message := "this token may use only the gateway; for leases, its administrator runs " +
		"epx create token NAME --leases, or removes gatewayOnly from the token file"
	if p.Hosts != nil {
		message = "this token is limited to certain hosts, so it gets no direct lease; use the gateway"
	}
	return &apiError{http.StatusForbidden, "forbidden", message}
}

// coveredByBudget returns the error for a lease on a proxy that a Budget covers. It uses the code
// "draining", because that code makes released versions of the client move to a new lease.
func coveredByBudget() *apiError {
	return &apiError{
		http.StatusConflict, "draining",
		"a Budget covers the leased proxy, so only the gateway may use it; the lease stays valid until it expires",
	}
}

// ofLedger translates an error of the lease ledger into an error response.
func ofLedger(err error) *apiError {
	switch {
	case errors.Is(err, lease.ErrUnknownLease):
		return &apiError{http.StatusNotFound, "unknown_lease", "there is no such lease"}
	case errors.Is(err, lease.ErrExpired):
		return &apiError{http.StatusGone, "expired", "the lease has expired"}
	case errors.Is(err, lease.ErrProxyGone):
		return proxyGone()
	case errors.Is(err, lease.ErrDraining):
		return &apiError{
			http.StatusConflict, "draining",
			"the leased proxy is about to be replaced or deleted; the lease stays valid until it expires",
		}
	case errors.Is(err, lease.ErrOverloaded):
		return &apiError{
			http.StatusServiceUnavailable, "overloaded",
			"the server has reached --max-leases, or this principal has its share of it; release leases or retry later",
		}
	case errors.Is(err, lease.ErrKeyReused):
		return &apiError{
			http.StatusUnprocessableEntity, "idempotency_mismatch",
			"this Idempotency-Key was already used with a different request body; use a new key",
		}
	case errors.Is(err, lease.ErrSessionMismatch):
		return &apiError{
			http.StatusUnprocessableEntity, "session_mismatch",
			"this session was started with a different selector or namespace; use another session ID",
		}
	case errors.Is(err, lease.ErrCutOff):
		return &apiError{
			http.StatusServiceUnavailable, "overloaded",
			"the operator is cut off from the Kubernetes API server, so proxies with a lease limit cannot be leased or renewed; retry later",
		}
	case errors.Is(err, lease.ErrStoreUnavailable): // released clients retry "overloaded", but not a new code
		return &apiError{
			http.StatusServiceUnavailable, "overloaded",
			"the lease store is unavailable, so proxies with a lease limit cannot be leased or renewed; retry later",
		}
	case errors.Is(err, context.Canceled):
		return &apiError{
			http.StatusServiceUnavailable, "overloaded",
			"the request was canceled before the lease store had recorded it",
		}
	case errors.Is(err, lease.ErrMayNotGrant):
		return notLeader()
	}
	return &apiError{http.StatusInternalServerError, "internal", "internal error"}
}

// doneOnceApplied responds like done, but after a success it first waits until the gateways have
// applied the change.
func (x *exchange) doneOnceApplied(r *http.Request, ledger Ledger, err error) {
	if err == nil {
		ledger.AwaitGateways(r.Context())
	}
	x.done(err)
}

// done responds with 204, or with the ledger's error.
func (x *exchange) done(err error) {
	if err != nil {
		x.fail(ofLedger(err))
		return
	}
	x.noContent()
}

// fail responds with err.
func (x *exchange) fail(err *apiError) {
	if err.code == "not_leader" {
		// Close the connection. The Service may route a new connection to the leader, but never an
		// existing connection.
		x.Header().Set("Connection", "close")
	}
	x.json(err.status, errorBody{Error: err.code, Message: err.message})
}
