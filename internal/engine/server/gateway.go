package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

const (
	minGatewayToken     = 16
	maxGatewayBodyBytes = 16 << 20
)

// GatewayOptions configure the routes for gateways.
type GatewayOptions struct {
	// Token is the token with which gateways authenticate. It is also the key from which the
	// passwords of /v1/access are derived.
	Token string
	// PreviousToken can be empty. Otherwise it is accepted too, as are the passwords derived from
	// it, so that Token can change without an interruption.
	PreviousToken string
	// URL is the gateway's URL, which /v1/access advertises. It can be empty.
	URL string
	// ExternalAllow are the internal networks in which External proxies may be dialled.
	ExternalAllow []netip.Prefix
	// Probe asks for an early probe of a proxy. It must not block, and can be nil.
	Probe func(types.NamespacedName)
	// Doubt is like Probe, for a proxy whose failures may only mean that the requested sites are down.
	Doubt func(types.NamespacedName)
	// Confirm reports whether a proxy has passed a probe that began within the given time, and otherwise
	// asks for an early probe. It must not block, and can be nil.
	Confirm func(key types.NamespacedName, within time.Duration) bool
	// Working is called for a proxy through which a site has just sent data, according to a gateway
	// or to the holder of a lease. It must not block, and can be nil.
	Working func(types.NamespacedName)
}

func (o *GatewayOptions) check(apiToken string) error {
	if o.Token == "" && o.PreviousToken != "" {
		return errors.New("GATEWAY_TOKEN_PREVIOUS is set, but GATEWAY_TOKEN is not")
	}
	return errors.Join(checkGatewayToken("GATEWAY_TOKEN", o.Token, apiToken),
		checkGatewayToken("GATEWAY_TOKEN_PREVIOUS", o.PreviousToken, apiToken))
}

func checkGatewayToken(variable, token, apiToken string) error {
	switch {
	case token == "":
	case len(token) < minGatewayToken || strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }):
		return fmt.Errorf("%s must be at least 16 visible ASCII characters, without a trailing newline", variable)
	case token == apiToken:
		return fmt.Errorf("%s must differ from DISCOVERY_TOKEN, because it gives access to the credentials of all proxies", variable)
	}
	return nil
}

// tokens returns each accepted token once.
func (o *GatewayOptions) tokens() []string {
	if o.PreviousToken == "" || o.PreviousToken == o.Token {
		return []string{o.Token}
	}
	return []string{o.Token, o.PreviousToken}
}

func (o *GatewayOptions) accepts(tokenHash [sha256.Size]byte) bool {
	return slices.ContainsFunc(o.tokens(), func(token string) bool {
		want := sha256.Sum256([]byte(token))
		return subtle.ConstantTimeCompare(tokenHash[:], want[:]) == 1
	})
}

// servesGateways reports whether the routes for gateways are enabled. It is false for an API
// without authentication, whose clients have no tokens from which to derive gateway passwords.
func (o *Options) servesGateways() bool {
	return o.Gateway.Token != "" && (o.Token != "" || o.Tokens != nil)
}

func noGateway() *apiError {
	return notFound("this operator serves no gateway; set GATEWAY_TOKEN, and DISCOVERY_TOKEN or --token-file")
}

// gatewayProtocol serves the private routes that gatewayapi describes. It has its own token, and
// its requests do not pass the middleware of the public API.
type gatewayProtocol struct {
	o    *Options
	auth *authenticator
	// routes is indexed by method and path.
	routes map[string]gatewayHandler

	mismatches mismatchLog
	receipts   usageReceipts
	pauses     pauseTable
	relays     relays
	// watchers counts the gateways that are connected.
	watchers atomic.Int32
	// The fields findings, presence and recent are shared with the public API. It reads the first
	// two, and uses recent to ask the gateways for their recent requests.
	findings *findingTable
	presence *gatewayPresence
	recent   *recentQueries
}

// gatewayHandler serves an authenticated request from the gateway with the given ID.
type gatewayHandler func(x *exchange, r *http.Request, gateway string)

func newGatewayProtocol(o *Options, auth *authenticator) *gatewayProtocol {
	g := &gatewayProtocol{o: o, auth: auth, findings: &findingTable{}, recent: newRecentQueries()}
	g.mismatches.o = o
	g.presence = newGatewayPresence(o)
	g.routes = map[string]gatewayHandler{
		"GET " + gatewayapi.WatchPath:   g.watch,
		"POST " + gatewayapi.LeasePath:  g.acquireLease,
		"POST " + gatewayapi.ReportPath: g.takeReport,
		"POST " + gatewayapi.SignPath:   g.sign,
		"POST " + gatewayapi.PacePath:   g.grantTurns,
		"POST " + gatewayapi.RecentPath: g.takeRecent,
	}
	return g
}

// serve authenticates a request below gatewayapi.Prefix, and responds to it.
func (g *gatewayProtocol) serve(x *exchange, r *http.Request) {
	x.began = g.o.Clock.Now()
	got, presented := bearerHash(r.Header.Values("Authorization"))
	switch {
	case !g.o.servesGateways():
		x.Header().Set("Connection", "close")
		x.fail(noGateway())
	case !presented || !g.o.Gateway.accepts(got):
		x.unauthorized(presented)
	default:
		g.serveAuthenticated(x, r)
	}
}

// serveAuthenticated passes a request to its route, if this replica can serve the gateway. It
// compares the protocol numbers first, because a newer gateway may call a route that is unknown here.
func (g *gatewayProtocol) serveAuthenticated(x *exchange, r *http.Request) {
	x.Header().Set(gatewayapi.ProtocolHeader, strconv.Itoa(gatewayapi.Protocol))
	caller, err := gatewayapi.ParseCaller(r.URL.Query())
	if err != nil {
		x.fail(invalid("%v", err))
		return
	}

	route, mismatch := g.routes[r.Method+" "+r.URL.Path], protocolMismatch(caller)
	switch {
	case mismatch != nil:
		g.mismatches.warn(r.RemoteAddr, mismatch)
		x.fail(mismatch)
	case route == nil:
		x.fail(notFound("the API has no such path"))
	case !g.o.Leading():
		g.presence.recordRefusal()
		x.fail(notLeader())
	default:
		connlimit.Of(r).Prove()
		route(x, r, caller.ID)
	}
}

// readMessage decodes the body of r, or responds with an error and returns false.
func readMessage(x *exchange, r *http.Request, into any) bool {
	if json.UnmarshalRead(http.MaxBytesReader(x.ResponseWriter, r.Body, maxGatewayBodyBytes), into) != nil {
		x.fail(invalid("the body is not a valid message"))
		return false
	}
	return true
}
