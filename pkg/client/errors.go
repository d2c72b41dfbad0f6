package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Sentinel errors for the server's rejections, for use with errors.Is. Each corresponds to one error
// code of the API. The returned error itself is an *APIError, or a *NoMatchError for ErrNoMatch.
var (
	// ErrInvalidRequest means that the server rejected the request as invalid (400).
	ErrInvalidRequest = errors.New("invalid request")
	// ErrTTLOutOfRange means that the requested TTL is outside the range that the server allows (400).
	ErrTTLOutOfRange = errors.New("ttl out of range")
	// ErrInvalidResult: the server does not know the reported result (400).
	ErrInvalidResult = errors.New("invalid result")
	// ErrUnauthorized: the token is missing or not valid (401).
	ErrUnauthorized = errors.New("unauthorized")
	// ErrNotFound: there is no such proxy (404).
	ErrNotFound = errors.New("not found")
	// ErrUnknownLease means that the lease does not exist, was released, or belongs to another
	// principal (404).
	ErrUnknownLease = errors.New("unknown lease")
	// ErrMethodNotAllowed usually means that BaseURL points at something other than this API (405).
	ErrMethodNotAllowed = errors.New("method not allowed")
	// ErrNoMatch: no proxy can be leased now (409).
	ErrNoMatch = errors.New("no match")
	// ErrDraining means that the lease is not renewed but runs until it expires, because the proxy
	// is about to be replaced or a Budget resource covers it (409).
	ErrDraining = errors.New("draining")
	// ErrExpired: the lease ran out, on the server (410) or by the client's own clock.
	ErrExpired = errors.New("expired")
	// ErrProxyGone: the leased proxy was replaced or deleted (410).
	ErrProxyGone = errors.New("proxy gone")
	// ErrTooLarge: the request was too large (413).
	ErrTooLarge = errors.New("too large")
	// ErrUnsupportedEncoding: something between client and server encoded the body (415).
	ErrUnsupportedEncoding = errors.New("unsupported encoding")
	// ErrIdempotencyMismatch means that the idempotency key was already used with a different
	// request (422).
	ErrIdempotencyMismatch = errors.New("idempotency mismatch")
	// ErrSessionMismatch: the session was started with another selector or namespace (422).
	ErrSessionMismatch = errors.New("session mismatch")
	// ErrNotLeader means that every try reached a standby replica of the operator instead of the
	// leader (503).
	ErrNotLeader = errors.New("not leader")
	// ErrOverloaded: the server grants no more leases at the moment (503).
	ErrOverloaded = errors.New("overloaded")
	// ErrInternal: the server failed (500).
	ErrInternal = errors.New("internal error")
)

// Errors that the client itself produces.
var (
	// ErrEpochChanged means that the operator has lost its leases in a restart or a change of
	// leader, so the lease no longer exists.
	ErrEpochChanged = errors.New("epoch changed: the operator restarted or changed leader, so the lease is gone")
	// ErrReleased: the lease was released, by Lease.Release or Client.Close.
	ErrReleased = errors.New("lease released")
	// ErrClosed: the client or the transport was closed.
	ErrClosed = errors.New("closed")
	// ErrBadAnswer means that the server's response does not conform to the API. The message names
	// the invalid field.
	ErrBadAnswer = errors.New("invalid response")
)

// sentinel returns the sentinel error for an API error code, or nil if the code is unknown.
func sentinel(code string) error {
	switch code {
	case "invalid_request":
		return ErrInvalidRequest
	case "ttl_out_of_range":
		return ErrTTLOutOfRange
	case "invalid_result":
		return ErrInvalidResult
	case "unauthorized":
		return ErrUnauthorized
	case "not_found":
		return ErrNotFound
	case "session_mismatch":
		return ErrSessionMismatch
	case "unknown_lease":
		return ErrUnknownLease
	case "method_not_allowed":
		return ErrMethodNotAllowed
	case "no_match":
		return ErrNoMatch
	case "draining":
		return ErrDraining
	case "expired":
		return ErrExpired
	case "proxy_gone":
		return ErrProxyGone
	case "too_large":
		return ErrTooLarge
	case "unsupported_encoding":
		return ErrUnsupportedEncoding
	case "idempotency_mismatch":
		return ErrIdempotencyMismatch
	case "not_leader":
		return ErrNotLeader
	case "overloaded":
		return ErrOverloaded
	case "internal":
		return ErrInternal
	}
	return nil
}

// APIError is an error response from the server. With errors.Is, it matches the sentinel error for
// its Code.
type APIError struct {
	// Status is the HTTP status, 300 to 599.
	Status int
	// Code is the API's error code, such as "unknown_lease". It is empty if the response came from
	// a reverse proxy in front of the API.
	Code string
	// Message is a human-readable description of at most 300 printable bytes.
	Message string
	// RetryAfter is the delay from the response's Retry-After header, or 0 if there was none.
	RetryAfter time.Duration
}

// Error implements error.
func (e *APIError) Error() string {
	if e.Code == "" {
		return fmt.Sprintf("HTTP status %d: %s", e.Status, e.Message)
	}
	return e.Code + ": " + e.Message
}

// Is reports whether target is the sentinel of the code.
func (e *APIError) Is(target error) bool {
	s := sentinel(e.Code)
	return s != nil && s == target
}

// NoMatchError says that no proxy can be leased now, and why. It matches ErrNoMatch. Considered is
// the sum of the counts below it. The counts may be up to 100 ms old.
type NoMatchError struct {
	// Considered counts the proxies that match the selector and namespace. If it is 0, waiting
	// helps only if RetryAfter is set, which means that a pool is scaling up from zero.
	Considered int
	// AtCapacity counts the matching proxies that have reached their limit of concurrent leases.
	AtCapacity int
	// InCooldown counts the matching proxies that are in cooldown for the target after a reported
	// ban or rate limit.
	InCooldown int
	// Unhealthy counts the matching proxies that are unavailable: unhealthy, not probed yet,
	// cordoned or draining.
	Unhealthy int
	// FreeAt is the earliest time, on the server's clock, at which a proxy could become free
	// without any lease being released. It is zero if there is no such time.
	FreeAt time.Time
	// RetryAfter is the delay from the response's Retry-After header, or 0 if there was none.
	RetryAfter time.Duration
	// Hint is the server's explanation when Considered is 0 because of Schemes, MaxTier or the
	// selector's country.
	Hint string
}

const nothingMatches = "no proxy matches the request"

// Error implements error.
func (e *NoMatchError) Error() string {
	if e.Considered == 0 {
		return cmp.Or(e.Hint, nothingMatches)
	}
	return fmt.Sprintf("no proxy is free: %d match, %d at capacity, %d in cooldown, %d unhealthy or unavailable",
		e.Considered, e.AtCapacity, e.InCooldown, e.Unhealthy)
}

// Is reports whether target is ErrNoMatch.
func (e *NoMatchError) Is(target error) bool { return target == ErrNoMatch }
