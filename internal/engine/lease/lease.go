package lease

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// Prefer decides between proxies that hold equally many leases.
type Prefer = policy.Prefer

const (
	// PreferLatency takes the lowest recent latency; unknown ones come last.
	PreferLatency = policy.PreferLatency
	// PreferRotation takes the one whose last lease was granted longest ago; never leased ones come first.
	PreferRotation = policy.PreferRotation
)

// Schemes is a set of proxy schemes. The zero value contains only http.
type Schemes = picker.Schemes

// The schemes.
const (
	SchemeHTTP   = picker.SchemeHTTP
	SchemeHTTPS  = picker.SchemeHTTPS
	SchemeSOCKS5 = picker.SchemeSOCKS5
	AllSchemes   = picker.AllSchemes
)

// SchemeNamed returns the scheme with that name, and whether there is one.
func SchemeNamed(name string) (_ Schemes, ok bool) { return picker.SchemeNamed(name) }

// Result is what a holder says of a proxy.
type Result string

// The results. RateLimited and Banned start a cooldown, OK changes nothing.
const (
	ResultOK          Result = "ok"
	ResultRateLimited Result = "rate_limited"
	ResultBanned      Result = "banned"
)

// Valid reports whether r is one of the constants.
func (r Result) Valid() bool { return r == ResultOK || r == ResultRateLimited || r == ResultBanned }

// Query says which proxies come into question and in which order.
type Query struct {
	// Namespaces restricts to these; empty for all.
	Namespaces []string
	// Selector holds attributes that must all be equal; empty for every proxy.
	Selector map[string]string
	// StatedOnly says that an observed country does not satisfy Selector.
	StatedOnly bool
	// Target is the canonical host name that the lease is for; empty for none in particular. Cooldowns for its parent domains apply too.
	Target string
	// Prefer is PreferLatency when empty.
	Prefer Prefer
	// Schemes are those that the client can use.
	Schemes Schemes
}

func (q *Query) filter() policy.Filter {
	return policy.Filter{Namespaces: q.Namespaces, Selector: q.Selector, StatedOnly: q.StatedOnly}
}

// class returns q without its target. The result shares the namespaces and the selector with q.
func (q *Query) class() picker.Class {
	return picker.Class{Filter: q.filter(), Prefer: q.Prefer, Schemes: q.Schemes}
}

// Request asks for a lease.
type Request struct {
	Query
	// TTL is positive; the lease expires that long after the grant, but never later than Options.MaxLifetime after it.
	TTL time.Duration
	// Principal owns the lease: to everybody else it does not exist.
	Principal string
	// Shared says that the installation has other principals, for which room is kept.
	Shared bool
	// Wait is how long to wait for a proxy at most when none is free; 0 for not at all.
	Wait time.Duration
	// Key names the request among those of its principal, so that repeating it yields the lease that it led to for as long
	// as that lives; empty for no name. Body is what a repeated request must agree in.
	Key  string
	Body [32]byte
	// Session, if it has an ID, asks for the lease of that session. Key is then ignored.
	Session Session
	// Gateway identifies the gateway that asks, if one does.
	Gateway string
	// Avoid are proxies that must not be leased.
	Avoid []types.NamespacedName
	// PassOver are proxies that a new lease gets only if no other of their tier is free.
	PassOver []types.NamespacedName
	// Bars exclude proxies because of what they cost, including the one that the session is on. The ledger adds those of the target's Sites.
	Bars policy.Bars
	// PerRequest allows proxies with a price per request, which only a gateway can count.
	PerRequest bool
}

// class is Query.class for the request.
func (r *Request) class() picker.Class {
	class := r.Query.class()
	class.ForSession = r.Session.ID != ""
	class.Bars = r.Bars
	class.PerRequest = r.PerRequest
	return class
}

// Session asks for the one lease that a principal holds under an ID. The ledger moves a session only if, at that moment, its current
// proxy cannot serve the request. Gateways that ask at the same time therefore get the same lease.
type Session struct {
	ID string
	// Selector stands for the selector as the client wrote it. It must not change while the session lives.
	Selector [16]byte
	// Target is the site that a new session is for. It defaults to the request's target.
	Target string
	// Strict fails a request instead of moving the session.
	Strict bool
	// Previous is the proxy that a gateway last knew the session to be on. It is used if the ledger has forgotten the session.
	Previous types.NamespacedName
	// PreviousExit is the session's exit on that proxy, if it rotates and the exit still works.
	PreviousExit *VendorExit
	// MoveTo is the proxy that the session should get if it has to move. Replaces is a lease that the gateway gives back for it.
	MoveTo   types.NamespacedName
	Replaces string
}

// Lease is a copy of what the ledger knows of a live lease at the time of the call that returned it.
type Lease struct {
	// ID cannot be guessed: it holds at least 128 random bits.
	ID string
	// Key is the instance or endpoint on which the lease is held.
	Key fleet.LeaseKey
	// Proxy is the snapshot of the proxy as of the call.
	Proxy *fleet.Proxy
	// Exit is nil unless the lease has an exit of a rotating proxy.
	Exit *VendorExit
	// Live counts the leases held on Key, this one included.
	Live int
	// Target and Principal are those of the request.
	Target    string
	Principal string
	// Session is the ID of the session that the lease belongs to, if any.
	Session string
	// Resumed says that the session had the lease before the call.
	Resumed bool
	// MovedFrom is the proxy that the session has left for this lease. It is zero if the lease was no move.
	MovedFrom types.NamespacedName
	// Start is when it was granted, ExpiresAt the first instant at which it is no longer live.
	Start     time.Time
	ExpiresAt time.Time
	// GatewayUntil is when a gateway must stop using the lease unless it is extended. On a capped proxy it can be before ExpiresAt.
	GatewayUntil time.Time
	// TTL is what the grant or the last renewal gave.
	TTL time.Duration
	// Direct says that it was granted to a client, and not only to gateways.
	Direct bool

	// version is the change of the journal that the store must have before the lease is handed out.
	version uint64
}

// ValidID reports whether id has the form of a lease's ID, which is base32.
func ValidID(id string) bool {
	return len(id) >= 26 && !strings.ContainsFunc(id, func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '2' || c > '7') })
}

// keyName is an idempotency key with whose it is.
type keyName struct{ principal, key string }

// sessionKeyPrefix keeps sessions apart from idempotency keys, which have no space.
const sessionKeyPrefix = "session "

func sessionName(principal, id string) keyName { return keyName{principal, sessionKeyPrefix + id} }

// keyName is zero for a request without a key.
func (r *Request) keyName() keyName {
	if r.Session.ID != "" {
		return sessionName(r.Principal, r.Session.ID)
	}
	if r.Key == "" {
		return keyName{}
	}
	return keyName{r.Principal, r.Key}
}
