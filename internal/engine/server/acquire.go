package server

import (
	"context"
	"crypto/sha256"
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

const (
	// maxWait is the longest time that a lease request may wait for a proxy. It is well within the
	// response timeouts of the intermediaries between client and server.
	maxWait     = 30 * time.Second
	maxKeyBytes = 255
)

// acquireBody is the body of a request for a lease. A field that is null counts as absent, also
// inside the selector.
type acquireBody struct {
	Selector    map[string]*string `json:"selector"`
	Namespace   *string            `json:"namespace"`
	TTLSeconds  jsontext.Value     `json:"ttlSeconds"`
	Target      *string            `json:"target"`
	Prefer      *string            `json:"prefer"`
	WaitSeconds jsontext.Value     `json:"waitSeconds"`
	Session     *string            `json:"session"`
	Schemes     []string           `json:"schemes"`
	MaxTier     jsontext.Value     `json:"maxTier"`
}

func (s *leaseRoutes) acquireLease(x *exchange, r *http.Request) {
	req, failure := s.parseAcquire(r)
	if !x.principal.mayLease() {
		failure = gatewayOnly(&x.principal)
	}

	if failure != nil {
		countLeaseRequest(s.o, x, OutcomeInvalid)
		x.fail(failure)
		return
	}

	if !x.principal.admits(&req.Query) {
		s.noneMatches(x, &lease.NoMatchError{})
		return
	}

	budgets := s.o.Budgets.Budgets()
	if budgets == nil { // the Budgets are not loaded yet, and may cover any proxy
		s.answerAcquire(x, lease.Lease{}, lease.ErrMayNotGrant)
		return
	}

	req.Bars = append(req.Bars, budgets.Bars(x.principal.Name)...) // the traffic of a direct lease cannot be metered
	req.Principal = x.principal.Name
	req.Shared = x.shared
	if x.waits = req.Wait > 0; x.waits {
		s.acquireWaiting(x, r, req)
		return
	}
	granted, err := s.o.Ledger.Acquire(r.Context(), req)
	s.answerAcquire(x, granted, err)
}

// acquireWaiting acquires a lease for a client that is willing to wait for a proxy. By the end of
// the wait the client may have disconnected. Its token may also have been revoked, belong to
// another principal, or have other permissions.
func (s *leaseRoutes) acquireWaiting(x *exchange, r *http.Request, req lease.Request) {
	control := http.NewResponseController(x)
	// The body has been read, so the read deadline is cleared. Otherwise it could end the wait.
	if err := control.SetReadDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return // the connection is gone
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	// Cancel the wait if the client sends another request on this connection, because a disconnect
	// could then no longer be detected.
	stop := connlimit.Of(r).During(cancel)
	granted, err := s.o.Ledger.Acquire(ctx, req)
	stop()
	// The write timeout starts only now, after the wait. If the connection is gone, the write will fail.
	_ = control.SetWriteDeadline(time.Now().Add(s.o.WriteTimeout))

	now, presented, ok := s.auth.principal(r.Header.Values("Authorization"))
	isNew := err == nil && x.principal.sees(granted.Proxy) // otherwise an idempotency key has returned an earlier lease
	lost := now.Name != x.principal.Name || isNew && !now.sees(granted.Proxy)
	// covered is true if a Budget that was created during the wait covers the leased proxy.
	covered := err == nil && granted.Proxy.Clears(req.Bars) && s.metered(granted)
	if isNew && (lost || covered || !now.mayLease()) {
		// The error can be ignored. If the release fails, the ledger has stopped granting leases,
		// and its leases are effectively gone.
		_ = s.o.Ledger.Release(granted.ID, req.Principal)
	}
	switch {
	case !ok:
		countLeaseRequest(s.o, x, OutcomeInvalid)
		x.unauthorized(presented)
	case !now.mayLease():
		countLeaseRequest(s.o, x, OutcomeInvalid)
		x.fail(gatewayOnly(&now))
	case lost:
		s.noneMatches(x, &lease.NoMatchError{})
	case covered:
		s.noneMatches(x, &lease.NoMatchError{Barred: true})
	default:
		s.answerAcquire(x, granted, err)
	}
}

// answerAcquire responds to a lease request with the lease or the error that the ledger has returned.
func (s *leaseRoutes) answerAcquire(x *exchange, granted lease.Lease, err error) {
	var refused *lease.NoMatchError
	switch {
	case err == nil && !x.principal.sees(granted.Proxy):
		// The ledger has returned an earlier lease with the same idempotency key. The principal
		// could see its proxy then, but no longer can.
		countLeaseRequest(s.o, x, OutcomeInvalid)
		x.fail(proxyGone())
	case err == nil:
		countLeaseRequest(s.o, x, OutcomeGranted)
		defer func() {
			if x.status == 0 { // encoding panicked, so the client will never learn the lease's ID
				_ = s.o.Ledger.Release(granted.ID, granted.Principal)
			}
		}()
		x.json(http.StatusCreated, s.viewLease(granted))
	case errors.As(err, &refused):
		// A client that has closed its sending side may still be reading, so it gets its response
		// even if the request was canceled.
		if errors.Is(err, context.Canceled) {
			countLeaseRequest(s.o, x, OutcomeGone)
			s.noMatch(x, refused)
		} else {
			s.noneMatches(x, refused)
		}
	case errors.Is(err, context.Canceled):
		countLeaseRequest(s.o, x, OutcomeGone)
		x.fail(&apiError{
			http.StatusServiceUnavailable, "overloaded",
			"the request was canceled while it was waiting for a free proxy",
		})
	default:
		countLeaseRequest(s.o, x, outcomeOf(err))
		if outcomeOf(err) == OutcomeOverloaded {
			x.Header().Set("Retry-After", retryAfter(maxRetryAfter))
		}
		x.fail(ofLedger(err))
	}
}

func outcomeOf(err error) string {
	switch {
	case errors.Is(err, lease.ErrOverloaded), errors.Is(err, lease.ErrStoreUnavailable):
		return OutcomeOverloaded
	case errors.Is(err, lease.ErrMayNotGrant):
		return OutcomeNotLeader
	}
	return OutcomeInvalid
}

func (s *leaseRoutes) parseAcquire(r *http.Request) (req lease.Request, failure *apiError) {
	var body acquireBody
	raw, failure := decode(r, &body)
	if failure != nil {
		return req, failure
	}
	if req.Key, failure = idempotencyKey(r.Header); failure != nil {
		return req, failure
	}

	if req.Key != "" {
		req.Body = sha256.Sum256(raw)
	}
	if req.Wait, failure = body.wait(); failure != nil {
		return req, failure
	}
	if req.TTL, failure = s.ttl(body.TTLSeconds); failure != nil {
		return req, failure
	}

	req.Selector = make(map[string]string, len(body.Selector))
	for k, v := range body.Selector {
		if v != nil {
			req.Selector[k] = *v
		}
	}

	if failure = selector("selector", req.Selector); failure != nil {
		return req, failure
	}

	if body.Namespace != nil {
		if failure = namespace("field /namespace", *body.Namespace); failure != nil {
			return req, failure
		}
		req.Namespaces = []string{*body.Namespace}
	}

	if body.Target != nil {
		if failure = target("field /target", *body.Target); failure != nil {
			return req, failure
		}
		req.Target = *body.Target
	}

	if req.Schemes, failure = schemes(body.Schemes); failure != nil {
		return req, failure
	}
	if req.Bars, failure = body.bars(); failure != nil {
		return req, failure
	}

	if body.Session != nil {
		if !gatewayapi.ValidSession(*body.Session) {
			return req, invalid("field /session must be 1 to 64 letters, digits and characters of ._~-")
		}
		req.Session = lease.Session{ID: *body.Session, Selector: fingerprint(req.Query)}
	}

	req.Prefer = s.o.Prefer
	if body.Prefer != nil {
		if req.Prefer = lease.Prefer(*body.Prefer); !req.Prefer.Valid() {
			return req, invalid("field /prefer must be %s or %s", lease.PreferLatency, lease.PreferRotation)
		}
	}
	return req, nil
}

func schemes(names []string) (set lease.Schemes, failure *apiError) {
	for _, name := range names {
		scheme, ok := lease.SchemeNamed(name)
		if !ok {
			return 0, invalid("field /schemes may contain only http, https and socks5")
		}
		set |= scheme
	}

	if names != nil && set == 0 {
		return 0, invalid("field /schemes must not be empty")
	}
	return set, nil
}

// wait returns how long the request may wait.
func (b *acquireBody) wait() (time.Duration, *apiError) {
	n, _, failure := wholeNumber("waitSeconds", b.WaitSeconds)
	if failure == nil && (n < 0 || n > int64(maxWait/time.Second)) {
		failure = invalid("field /waitSeconds must be between 0 and %d", maxWait/time.Second)
	}
	if failure != nil {
		return 0, failure
	}
	return time.Duration(n) * time.Second, nil
}

// bars returns the restriction that keeps the request from using the tiers above its maxTier.
func (b *acquireBody) bars() (policy.Bars, *apiError) {
	n, given, failure := wholeNumber("maxTier", b.MaxTier)
	switch {
	case failure != nil || !given:
		return nil, failure
	case n < 0 || n > int64(policy.TopTier):
		return nil, invalid("field /maxTier must be between 0 and %d", policy.TopTier)
	}
	return policy.Bars{{Tiers: policy.Above(policy.Tier(n))}}, nil
}

// idempotencyKey returns the validated value of the Idempotency-Key header, or "" if there is none.
func idempotencyKey(h http.Header) (string, *apiError) {
	values := h.Values("Idempotency-Key")
	if len(values) == 0 {
		return "", nil
	}

	key := values[0]
	visible := !strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' })
	if len(values) > 1 || key == "" || len(key) > maxKeyBytes || !visible {
		return "", invalid("the header Idempotency-Key must be sent once, with 1 to %d visible ASCII characters",
			maxKeyBytes)
	}
	return key, nil
}
