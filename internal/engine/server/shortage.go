package server

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const (
	maxRetryAfter = 5 * time.Second
	// retrySpread is the number of seconds over which Retry-After spreads the retries of clients
	// that were rejected at the same moment.
	retrySpread = 3
)

const barredMessage = "the proxies that could serve the request now are above the maxTier of the request or of its Site, or are covered by a Budget; " +
	"raise maxTier, or use the gateway, which can meter a Budget"

type noMatchBody struct {
	errorBody
	Considered int    `json:"considered"`
	AtCapacity int    `json:"atCapacity"`
	InCooldown int    `json:"inCooldown"`
	Unhealthy  int    `json:"unhealthy"`
	FreeAt     string `json:"freeAt,omitzero"`
}

// noneMatches responds to a request for a lease that no proxy can serve now, and counts the request
// in the metrics.
func (s *leaseRoutes) noneMatches(x *exchange, refused *lease.NoMatchError) {
	countLeaseRequest(s.o, x, OutcomeNoMatch)
	s.o.Metrics.NoMatch(causeOf(refused))
	s.noMatch(x, refused)
}

// noMatch responds to a request that no proxy can serve now. It sets Retry-After only if waiting
// can help.
func (s *leaseRoutes) noMatch(x *exchange, refused *lease.NoMatchError) {
	body := noMatchBody{
		Error: "no_match", Message: "no proxy matches the request",
		Considered: refused.Considered, AtCapacity: refused.AtCapacity,
		InCooldown: refused.InCooldown, Unhealthy: refused.Unhealthy,
	}
	if refused.Expected {
		body.Message = "no proxy matches the request yet, but a pool that scales on demand can start one"
		x.Header().Set("Retry-After", retryAfter(maxRetryAfter))
	} else if refused.Considered > 0 {
		body.Message = "every matching proxy is at capacity, in cooldown or unavailable (unhealthy, not yet probed, cordoned or draining)"
		wait := maxRetryAfter
		if !refused.FreeAt.IsZero() {
			wait = min(wait, refused.FreeAt.Sub(s.o.Clock.Now()))
			// Round up to the next millisecond, so that the proxy is free at the stated time.
			body.FreeAt = timestamp(refused.FreeAt.Add(time.Millisecond - time.Nanosecond))
		}
		x.Header().Set("Retry-After", retryAfter(wait))
	}

	if refused.CountryHint != "" {
		body.Message += ": " + refused.CountryHint
	}
	if refused.OtherScheme {
		body.Message = "the proxies that match have a scheme that the request does not list; add it to schemes (https for encrypted proxies), or use the gateway"
	}
	if refused.Barred {
		body.Message = barredMessage
	}
	x.json(http.StatusConflict, body)
}

// retryAfter returns whole seconds, at least wait and at least 1, plus jitter.
func retryAfter(wait time.Duration) string {
	seconds := max(1, int((wait+time.Second-1)/time.Second))
	return strconv.Itoa(seconds + rand.IntN(retrySpread+1)) //nolint:gosec // spreads load, guards nothing
}
