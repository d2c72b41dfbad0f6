package lease

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// ending says how a lease has ended.
type ending uint8

const (
	endNone ending = iota
	endReleased
	endExpired
	endGone
)

// record is one live lease inside the ledger, whose mutex guards it.
type record struct {
	id        string
	principal string
	target    string
	account   *account
	proxy     types.NamespacedName
	start     time.Time
	expires   time.Time
	ttl       time.Duration
	// exit is the lease's exit on a rotating proxy. It is nil for other proxies.
	exit *VendorExit
	// spent says that the lease's exit must not get new connections.
	spent bool
	// credentials are the proxy credentials that the lease's holder was last given.
	credentials *provider.Credentials
	// key is the request's idempotency key, if the request had one.
	key keyName
	// body is the digest of the request that got the lease (Request.Body). A request that repeats
	// the idempotency key must have the same digest.
	body [32]byte
	// session is the session whose current lease this is, or nil.
	session *session
	// moved is set if the lease is on an expensive tier and counts as demand for a pool of a
	// cheaper tier. It is the lease's entry in the moveTable.
	moved *move
	// gateways lists the gateways that may have connections under the lease.
	gateways []string
	// direct says that the lease has been given to a client without a gateway.
	direct bool
	// gatewayUntil is the latest time until which any gateway was allowed to use the lease.
	gatewayUntil time.Time
	// retired says that the lease must not be used for new connections, and ends as soon as its
	// gateways have released it.
	retired bool
	// sent says that the lease has been included in a write, so the store may have it.
	sent bool
	// version is the value of the journal's change counter at the lease's last change. The store
	// has that change once it has saved this version.
	version uint64
	// inLive is the record's position in the queue of all live leases.
	inLive int
	// inAccount is the lease's position in the queue of the live leases on its proxy (account.held).
	inAccount int
}

// lease returns the public description of r, whose proxy is p. While the Secret of p is unreadable,
// the description has the credentials that the holder was last given.
func (r *record) lease(p *fleet.Proxy) Lease {
	if p.CredentialsMissing {
		withLast := *p
		withLast.Credentials = r.credentials
		p = &withLast
	}

	r.credentials = p.Credentials
	lease := Lease{
		ID: r.id, Key: r.account.key, Proxy: p, Exit: r.exit,
		Live: r.account.held.Len(), Target: r.target, Principal: r.principal,
		Start: r.start, ExpiresAt: r.expires, GatewayUntil: earlier(r.gatewayUntil, r.expires),
		TTL: r.ttl, Direct: r.direct, version: r.version,
	}
	if r.session != nil {
		lease.Session = r.session.id
		lease.MovedFrom = r.session.movedFrom
	}
	return lease
}

// heldBy records who was given the lease r: a gateway, or a client if gateway is empty. r must
// already have its new expiry.
func (r *record) heldBy(gateway string, now time.Time) {
	if gateway == "" {
		r.direct = true
		return
	}

	if !slices.Contains(r.gateways, gateway) {
		r.gateways = append(r.gateways, gateway)
	}
	until := r.expires
	if r.account.capped() {
		until = earlier(until, now.Add(gatewayapi.CappedValidity))
	}
	if until.After(r.gatewayUntil) {
		r.gatewayUntil = until
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
