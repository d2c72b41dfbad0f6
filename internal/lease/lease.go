package lease

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/picker"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Prefer decides between proxies that hold equally many leases.
type Prefer = picker.Prefer

const (
	// PreferLatency takes the lowest recent latency; unknown ones come last.
	PreferLatency = picker.PreferLatency
	// PreferRotation takes the one whose last lease was granted longest ago; never leased ones come first.
	PreferRotation = picker.PreferRotation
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
	// Target is the canonical host name that the lease is for; empty for none in particular.
	Target string
	// Prefer is PreferLatency when empty.
	Prefer Prefer
	// Schemes are those that the client can use.
	Schemes Schemes
	// uncapped leaves out proxies that have a cap.
	uncapped bool
}

// Request asks for a lease.
type Request struct {
	Query
	// TTL is positive; the lease expires that long after the grant, but never later than Options.MaxLifetime after it.
	TTL time.Duration
	// Principal owns the lease: to everybody else it does not exist.
	Principal string
	// Wait is how long to wait for a proxy at most when none is free; 0 for not at all.
	Wait time.Duration
	// Key names the request among those of its principal, so that repeating it yields the lease that it led to for as long
	// as that lives; empty for no name. Body is what a repeated request must agree in.
	Key  string
	Body [32]byte
	// Session, if it has an ID, asks for the lease of that session. Key is then ignored.
	Session Session
	// Gateway identifies the gateway that asks, if one does. Cooldowns for parent domains of Target then apply too.
	Gateway string
	// Avoid are proxies that must not be leased. A request that has any does not wait.
	Avoid []types.NamespacedName

	// host is what Target was before prepare, and leaseTarget the target of the lease.
	host, leaseTarget string
}

// Lease is a copy of what the ledger knows of a live lease at the time of the call that returned it.
type Lease struct {
	// ID cannot be guessed: it holds at least 128 random bits.
	ID string
	// Key is the instance or endpoint on which the lease is held.
	Key fleet.LeaseKey
	// Proxy is the snapshot of the proxy as of the call.
	Proxy *fleet.Proxy
	// Live counts the leases held on Key, this one included.
	Live int
	// Target and Principal are those of the request.
	Target    string
	Principal string
	// Session is the ID of the session that the lease belongs to, if any.
	Session string
	// Start is when it was granted, ExpiresAt the first instant at which it is no longer live.
	Start     time.Time
	ExpiresAt time.Time
	// TTL is what the grant or the last renewal gave.
	TTL time.Duration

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

// ending is how a lease came to its end.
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
	// credentials are those that the holder was last given.
	credentials *provider.Credentials
	// key is set where the request had one; body goes with it.
	key  keyName
	body [32]byte
	// session is the one whose current lease this is, or nil.
	session *session
	// gateways may have connections under the lease. direct says that a client without a gateway has been given it.
	gateways []string
	direct   bool
	// retired says that the lease ends as soon as its gateways have released it.
	retired bool
	// sent says that the store may have the lease. version is its last change in the journal.
	sent    bool
	version uint64
	// Positions in the queues that hold the record.
	inLive, inAccount int
}

// lease describes r on p. While the Secret of p is unreadable, the holder keeps the credentials that it has.
func (r *record) lease(p *fleet.Proxy) Lease {
	if p.CredentialsMissing {
		withLast := *p
		withLast.Credentials, p = r.credentials, &withLast
	}
	r.credentials = p.Credentials
	lease := Lease{
		ID: r.id, Key: r.account.key, Proxy: p, Live: r.account.held.Len(), Target: r.target, Principal: r.principal,
		Start: r.start, ExpiresAt: r.expires, TTL: r.ttl, version: r.version,
	}
	if r.session != nil {
		lease.Session = r.session.id
	}
	return lease
}
