package lease

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// Prefer says how to choose between proxies that hold equally many leases.
type Prefer = policy.Prefer

const (
	// PreferLatency picks the proxy with the lowest recent latency. Proxies with an unknown latency
	// come last.
	PreferLatency = policy.PreferLatency
	// PreferRotation picks the proxy whose last lease was granted longest ago. Proxies that were
	// never leased come first.
	PreferRotation = policy.PreferRotation
)

// Schemes is a set of proxy schemes. The zero value contains only http.
type Schemes = picker.Schemes

// The proxy schemes that a client can accept.
const (
	SchemeHTTP   = picker.SchemeHTTP
	SchemeHTTPS  = picker.SchemeHTTPS
	SchemeSOCKS5 = picker.SchemeSOCKS5
	AllSchemes   = picker.AllSchemes
)

// SchemeNamed returns the scheme with that name, and whether there is one.
func SchemeNamed(name string) (_ Schemes, ok bool) { return picker.SchemeNamed(name) }

// Result is the outcome that a client reports after it has used a proxy.
type Result string

// The results of a report. ResultRateLimited and ResultBanned start a cooldown, and ResultOK
// changes nothing.
const (
	ResultOK          Result = "ok"
	ResultRateLimited Result = "rate_limited"
	ResultBanned      Result = "banned"
)

// Valid reports whether r is one of the constants.
func (r Result) Valid() bool { return r == ResultOK || r == ResultRateLimited || r == ResultBanned }

// Query says which proxies may be leased, and in which order they are preferred.
type Query struct {
	// Namespaces limits the query to the proxies in these namespaces. Empty means all namespaces.
	Namespaces []string
	// Selector holds the attributes that a proxy must have, all with equal values. An empty
	// selector matches every proxy.
	Selector map[string]string
	// StatedOnly says that a country in Selector matches only a proxy's stated country, and not a
	// country that probes have observed.
	StatedOnly bool
	// Target is the canonical name of the host that the lease is for, or empty if it is for no
	// particular host. Cooldowns for the host's parent domains apply too.
	Target string
	// Prefer says how to choose between proxies that hold equally many leases. Empty means
	// PreferLatency.
	Prefer Prefer
	// Schemes are the proxy schemes that the client can use.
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
	// TTL must be positive. The lease expires that long after the grant, but never later than
	// Options.MaxLifetime after the grant.
	TTL time.Duration
	// Principal owns the lease. For every other principal, the lease does not exist.
	Principal string
	// Shared says that the installation has other principals, for which a part of the limit on live
	// leases is kept free.
	Shared bool
	// Wait is the longest time to wait for a proxy if none is free. 0 means not to wait.
	Wait time.Duration
	// Key is an idempotency key, which names the request among those of its principal. A repeated
	// request gets the lease that the first request got, for as long as that lease lives. Key can
	// be empty.
	Key string
	// Body is a digest of the content of the request. A request that repeats the idempotency key
	// (Key) must have the same Body.
	Body [32]byte
	// Session, if it has an ID, asks for the lease of that session. The idempotency key is then ignored.
	Session Session
	// Gateway identifies the gateway that sends the request. It is empty for a direct request of a
	// client.
	Gateway string
	// Avoid lists the proxies that must not be leased for this request.
	Avoid []types.NamespacedName
	// PassOver lists the proxies that a new lease gets only if no other proxy of their cost tier is
	// free.
	PassOver []types.NamespacedName
	// Bars exclude proxies because of what they cost, even the proxy that the request's session is
	// on. The ledger adds the exclusions that the Site objects of the target impose.
	Bars policy.Bars
	// PerRequest allows proxies that have a price per request. Only a gateway can count the
	// requests through such a proxy.
	PerRequest bool
}

// class returns which proxies match the request. It is Query.class, completed with the request's
// Bars and PerRequest, and with whether the request is for a session.
func (r *Request) class() picker.Class {
	class := r.Query.class()
	class.ForSession = r.Session.ID != ""
	class.Bars = r.Bars
	class.PerRequest = r.PerRequest
	return class
}

// Session asks for the single lease that a principal holds under a session ID. The ledger moves a
// session to another proxy only if, at that moment, its current proxy cannot serve the request.
// Gateways that ask at the same time therefore get the same lease.
type Session struct {
	ID string
	// Selector is a digest of the selector as the client wrote it. It must not change while the
	// session lives.
	Selector [16]byte
	// Target is the site that a new session is for. It defaults to the request's target.
	Target string
	// Strict makes a request fail instead of moving the session to another proxy.
	Strict bool
	// Previous is the proxy that a gateway last knew the session to be on. It is used if the ledger
	// has forgotten the session.
	Previous types.NamespacedName
	// PreviousExit is the session's exit on the proxy Previous. It is set if that is a rotating
	// proxy and the exit still works.
	PreviousExit *VendorExit
	// MoveTo is the proxy that the session should get if it has to move.
	MoveTo types.NamespacedName
	// AnyCountry says that the session should not prefer the country of its proxy if it has to move.
	AnyCountry bool
	// Replaces is the ID of a lease that the gateway releases, so that the session can take over
	// its slot on the proxy MoveTo.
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
	// Live counts the leases held on the same instance or endpoint (Key), this one included.
	Live int
	// Target is the default target of reports on the lease. It is the target of the lease's
	// session, or else of the request that got the lease.
	Target string
	// Principal is the principal whose request got the lease.
	Principal string
	// Session is the ID of the session that the lease belongs to, if any.
	Session string
	// Resumed says that the session had the lease before the call.
	Resumed bool
	// MovedFrom is the proxy that the session has left for this lease. It is zero if the session
	// has not moved to get this lease.
	MovedFrom types.NamespacedName
	// Start is when the lease was granted.
	Start time.Time
	// ExpiresAt is the first instant at which the lease is no longer live.
	ExpiresAt time.Time
	// GatewayUntil is when a gateway must stop using the lease unless it is extended. On a capped
	// proxy it can be before ExpiresAt.
	GatewayUntil time.Time
	// TTL is the duration that the grant or the last renewal gave the lease.
	TTL time.Duration
	// Direct says that the lease was granted directly to a client, and not only to gateways.
	Direct bool

	// version is the journal version that the store must have saved before the lease is handed out.
	version uint64
}

// ValidID reports whether id has the form of a lease's ID, which is base32.
func ValidID(id string) bool {
	return len(id) >= 26 && !strings.ContainsFunc(id, func(c rune) bool {
		return (c < 'A' || c > 'Z') && (c < '2' || c > '7')
	})
}

// keyName is an idempotency key or a session ID, together with the principal that owns it.
type keyName struct{ principal, key string }

// sessionKeyPrefix is put before a session ID in a keyName. The result cannot collide with an
// idempotency key, because those keys contain no space.
const sessionKeyPrefix = "session "

func sessionName(principal, id string) keyName { return keyName{principal, sessionKeyPrefix + id} }

// keyName returns the name of the request's session, or else of its idempotency key. It is zero for
// a request with neither.
func (r *Request) keyName() keyName {
	if r.Session.ID != "" {
		return sessionName(r.Principal, r.Session.ID)
	}
	if r.Key == "" {
		return keyName{}
	}
	return keyName{r.Principal, r.Key}
}
