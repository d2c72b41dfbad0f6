package lease

import (
	"errors"
	"fmt"
	"time"
)

// The errors with which the ledger refuses a call. NoMatchError is the only refusal that carries data.
var (
	// ErrUnknownLease means that the lease does not exist, was released, has been forgotten, or
	// belongs to another principal.
	ErrUnknownLease = errors.New("unknown lease")
	// ErrExpired means that the lease has expired, no longer ago than the cooldown window.
	ErrExpired = errors.New("lease expired")
	// ErrProxyGone means that the leased instance or endpoint is no longer part of the fleet.
	ErrProxyGone = errors.New("leased proxy is gone")
	// ErrDraining means that the proxy is being replaced or deleted, so its leases run to their end
	// but are not renewed.
	ErrDraining = errors.New("leased proxy is draining")
	// ErrOverloaded means that the ledger has reached its limit on live leases, that the principal
	// has used up its share of that limit, or that the fleet changes faster than a proxy can be
	// picked from it.
	ErrOverloaded = errors.New("too many live leases")
	// ErrMayNotGrant means that this ledger is not the one that grants leases, or is no longer sure
	// that it is.
	ErrMayNotGrant = errors.New("this replica may not grant leases")
	// ErrStoreUnavailable means that the proxy has a cap, and the store cannot record the lease.
	ErrStoreUnavailable = errors.New("the lease store is unavailable")
	// ErrCutOff means that a proxy with a cap can be neither leased nor renewed, because this
	// leader's term has run out and another ledger may be granting leases on the proxy. It wraps
	// ErrStoreUnavailable, because both have the same consequences.
	ErrCutOff = fmt.Errorf("the leader is cut off, which counts as if %w", ErrStoreUnavailable)
	// ErrTTL means that the requested TTL is not positive.
	ErrTTL = errors.New("lease ttl must be positive")
	// ErrKeyReused means that the idempotency key was already used for a request with another body.
	ErrKeyReused = errors.New("idempotency key was used with another body")
	// ErrSessionMismatch means that the session was started with another selector.
	ErrSessionMismatch = errors.New("session was started with another selector")
	// ErrSessionLost means that a strict session, which must not move, cannot stay on its proxy:
	// the proxy is gone, draining, unhealthy or in cooldown.
	ErrSessionLost = errors.New("session cannot stay on its proxy")
	// ErrResult means that the reported result is not one of the Result constants.
	ErrResult = errors.New("unknown report result")
)

// NoMatchError says why no proxy could be leased. Considered is the sum of the other counts,
// because each matching proxy counts once. A proxy that is both in cooldown and at capacity counts
// as in cooldown.
type NoMatchError struct {
	// Considered counts the proxies that matched namespace and selector.
	Considered int
	// AtCapacity counts the matching proxies that have as many leases as their cap allows.
	AtCapacity int
	// InCooldown counts the matching proxies that are in cooldown for the request's target, or for
	// every target.
	InCooldown int
	// Unhealthy counts the matching proxies that no request can get, because they are unhealthy,
	// not probed yet, cordoned, draining or not provisioned.
	Unhealthy int
	// FreeAt is the earliest time at which a matching proxy could become free without a lease being
	// released. It is zero if no proxy will become free by itself.
	FreeAt time.Time
	// Expected says that no proxy matched, but a pool that grows on demand can create one.
	Expected bool
	// Barred says that Request.Bars, the restrictions on cost, exclude a free proxy or all proxies
	// that would otherwise match. It is set only for a request that does not come from a gateway.
	// The excluded proxies are in none of the counts.
	Barred bool
	// OtherScheme says that no proxy matched, but that a proxy would match if the request accepted
	// other schemes.
	OtherScheme bool
	// CountryHint is set if the selector's country is why no proxy matched. It names the countries
	// that the proxies have, or says how to give them countries.
	CountryHint string
}

// Temporary reports whether waiting can help, because some proxy matches the request or a pool can
// create one.
func (e *NoMatchError) Temporary() bool { return e.Considered > 0 || e.Expected }

// Error implements error.
func (e *NoMatchError) Error() string {
	return fmt.Sprintf("no proxy to lease: %d considered, %d at capacity, %d in cooldown, %d unhealthy",
		e.Considered, e.AtCapacity, e.InCooldown, e.Unhealthy)
}
