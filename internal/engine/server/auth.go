package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
)

// Principal is the identity on whose behalf a request is made. Leases, reports and idempotency keys
// belong to a principal.
type Principal struct {
	// Name is unique among the principals.
	Name string
	// Namespaces lists the namespaces whose proxies the principal may see. An empty list means all
	// namespaces.
	Namespaces []string
	// Selector holds attributes that a proxy must have for the principal to see it.
	Selector map[string]string
	// Observer says that the principal also sees the usage and the lease holders of other principals.
	Observer bool
	// Hosts limits the hosts that the principal may reach, unless it is nil. Only a gateway can
	// enforce that limit, so such a principal gets no direct lease.
	Hosts *hostlist.List
	// GatewayOnly says that the principal gets no direct lease, and thus no proxy's credentials.
	GatewayOnly bool
}

// DefaultPrincipal is the principal of Options.Token, and of every client while the API requires no
// token. It sees everything.
const DefaultPrincipal = tokenlist.DefaultPrincipal

// sees reports whether the principal may see the proxy p. Any other proxy does not exist as far as
// the principal is concerned.
func (pr *Principal) sees(p *fleet.Proxy) bool {
	return p.Passes(policy.Filter{Namespaces: pr.Namespaces, Selector: pr.Selector, StatedOnly: true})
}

func (pr *Principal) mayLease() bool { return tokenlist.Principal(*pr).MayLease() }

// observed returns the name of the principal whose usage and leases pr may list. It returns "",
// meaning all principals, if pr is an observer.
func (pr *Principal) observed() string {
	if pr.Observer {
		return ""
	}
	return pr.Name
}

// admits narrows the query q to the proxies that the principal may see. It returns false if q can
// then match no proxy.
func (pr *Principal) admits(q *lease.Query) bool {
	switch {
	case len(pr.Namespaces) == 0:
	case len(q.Namespaces) == 0:
		q.Namespaces = pr.Namespaces
	default:
		for _, ns := range q.Namespaces {
			if !slices.Contains(pr.Namespaces, ns) {
				return false
			}
		}
	}

	if len(pr.Selector) == 0 {
		return true
	}

	merged := maps.Clone(pr.Selector)
	for k, v := range q.Selector {
		if had, ok := merged[k]; ok && had != v {
			return false
		}
		merged[k] = v
	}

	q.Selector = merged
	_, q.StatedOnly = pr.Selector[policy.Country]
	return true
}

// Tokens finds principals by their token. It is safe for concurrent use and does not block.
type Tokens interface {
	// Principal returns the principal whose token has this SHA-256 hash.
	Principal(hash [sha256.Size]byte) (Principal, bool)
	// All returns every principal by the hash of its token. The result must not be changed.
	All() map[[sha256.Size]byte]Principal
	// Changed returns a channel that is closed when the tokens next change. The channel can be nil,
	// and gateways then learn of a change with a heartbeat.
	Changed() <-chan struct{}
}

// authenticator finds the principal of a request. It keeps only the hash of the default token,
// because comparing hashes takes the same time whatever a client sends.
type authenticator struct {
	set    bool
	hash   [sha256.Size]byte
	tokens Tokens
}

func newAuthenticator(token string, tokens Tokens) *authenticator {
	return &authenticator{set: token != "", hash: sha256.Sum256([]byte(token)), tokens: tokens}
}

func (a *authenticator) required() bool { return a.set || a.tokens != nil }

// changed returns the channel of Tokens.Changed, or nil if there are no Tokens.
func (a *authenticator) changed() <-chan struct{} {
	if a.tokens == nil {
		return nil
	}
	return a.tokens.Changed()
}

// shared reports whether there is more than one principal.
func (a *authenticator) shared() bool {
	if a.tokens == nil {
		return false
	}

	first := ""
	if a.set {
		first = DefaultPrincipal
	}

	for _, p := range a.tokens.All() {
		if first != "" && p.Name != first {
			return true
		}
		first = p.Name
	}
	return false
}

// principal returns the principal of a request with these Authorization headers. presented says
// whether the request carried any credentials.
func (a *authenticator) principal(authorization []string) (p Principal, presented, ok bool) {
	if !a.required() {
		return Principal{Name: DefaultPrincipal}, false, true
	}
	if len(authorization) == 0 {
		return Principal{}, false, false
	}

	hash, ok := bearerHash(authorization)
	if !ok {
		return Principal{}, true, false
	}
	if a.set && subtle.ConstantTimeCompare(hash[:], a.hash[:]) == 1 {
		return Principal{Name: DefaultPrincipal, Observer: true}, true, true
	}
	if a.tokens == nil {
		return Principal{}, true, false
	}
	p, ok = a.tokens.Principal(hash)
	return p, true, ok
}

// bearerHash returns the hash of the token in the Authorization headers.
func bearerHash(authorization []string) (hash [sha256.Size]byte, ok bool) {
	// A request with two Authorization headers is rejected, because an intermediary in front of
	// this server may have chosen a different header than this server would.
	if len(authorization) != 1 {
		return hash, false
	}
	scheme, token, _ := strings.Cut(authorization[0], " ")
	return sha256.Sum256([]byte(strings.TrimLeft(token, " "))), strings.EqualFold(scheme, "Bearer")
}

// unauthorized responds with 401 as RFC 6750, section 3 describes. The challenge has no error
// attribute if the client has presented no credentials.
func (x *exchange) unauthorized(presented bool) {
	challenge, message := `Bearer realm="egress-proxies"`, "the request has no token; send it in the header Authorization: Bearer"
	if presented {
		challenge, message = challenge+`, error="invalid_token"`, "the token is not valid"
	}
	x.Header().Set("WWW-Authenticate", challenge)

	// Close the connection of an unauthenticated client. Such idle connections would otherwise take
	// the slots of authenticated clients.
	x.Header().Set("Connection", "close")
	x.fail(&apiError{http.StatusUnauthorized, "unauthorized", message})
}
