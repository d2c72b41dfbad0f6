// Package gateway is the backend of egress-gateway: it authenticates clients, picks a proxy for each connection and connects
// through it.
//
// A gateway keeps no state of its own. It watches the operator for proxies, cooldowns and principals (view.go), and picks uncapped
// proxies from that view without asking (picker.go). Sessions, capped proxies and requests that must wait go through the operator's
// ledger (hold.go), so all replicas agree on them. A regular report extends those leases, acknowledges withdrawals and carries the
// usage (report.go).
package gateway

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

const (
	// Idle connections for plain requests are closed before most proxies would close them.
	maxIdle, maxIdlePerProxy, idleTime = 4096, 128, 30 * time.Second
	// maxQueued bounds the requests that wait in the operator's queue, where each takes a connection. Further ones wait here.
	maxQueued = 256
)

// Options configure a Gateway. All but TLS, Destinations and Log are required.
type Options struct {
	// API is the operator's URL, Token is GATEWAY_TOKEN, and TLS applies to an https URL.
	API, Token string
	TLS        *tls.Config
	// Destinations has the internal addresses that clients may ask for.
	Destinations forwardproxy.DestinationPolicy
	// DialTimeout bounds one try to open a tunnel. A third of it bounds connecting to the proxy.
	DialTimeout time.Duration
	// MaxStale is how long the view is used after the operator was last heard from.
	MaxStale time.Duration
	// MaxPerPrincipal bounds the open tunnels and running plain requests of a principal, and MaxSessions its sessions.
	MaxPerPrincipal, MaxSessions int
	Log                          logr.Logger
}

// Gateway implements forwardproxy.Backend.
type Gateway struct {
	o        Options
	operator *operator
	dialer   upstream.Dialer
	// external is the dial policy for External proxies.
	external atomic.Pointer[func(netip.Addr) error]
	pool     *forwardproxy.Pool
	// queued has one element for each request in the operator's queue. reportDue asks for a report now.
	queued, reportDue chan struct{}

	mu sync.Mutex
	view
	holds
	accounts map[string]*account
	// flows are those that have a proxy.
	flows map[*flow]struct{}
	// usage and failing have not been reported yet. failing has the names of proxies.
	usage   map[usageKey]*gatewayapi.Usage
	failing map[string]struct{}
	totals  totals
	stopped bool
	// countDue says that a proxy has been withdrawn since connections were last counted.
	countDue bool
}

// account counts what one principal uses.
type account struct{ flows, sessions int }

// New returns a gateway that rejects every client until Run has received a snapshot.
func New(o Options) *Gateway {
	g := &Gateway{
		o: o, operator: newOperator(o, rand.Text()), pool: forwardproxy.NewPool(maxIdle, maxIdlePerProxy, idleTime),
		queued: make(chan struct{}, maxQueued), reportDue: make(chan struct{}, 1),
		view: newView(), holds: newHolds(), accounts: map[string]*account{}, flows: map[*flow]struct{}{},
		usage: map[usageKey]*gatewayapi.Usage{}, failing: map[string]struct{}{},
	}
	g.dialer.Policy = func(a netip.Addr) error { return (*g.external.Load())(a) }
	return g
}

// Run follows the operator and reports to it until ctx ends. It then releases its leases, so the server must be shut down first.
func (g *Gateway) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { g.follow(ctx) })
	g.reportRegularly(ctx)
	running.Wait()
	g.pool.Close()
	g.leave(context.WithoutCancel(ctx))
	g.operator.close()
}

// Ready reports whether the gateway has a view that is recent enough to serve from.
func (g *Gateway) Ready() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fresh(time.Now())
}

func (g *Gateway) fresh(now time.Time) bool {
	return !g.stopped && (g.connected || !g.heard.IsZero() && now.Sub(g.heard) <= g.o.MaxStale)
}

// Admit implements forwardproxy.Backend.
func (g *Gateway) Admit(username, password string, ok bool) (forwardproxy.Route, *forwardproxy.Failure) {
	if !ok {
		return nil, forwardproxy.Unauthenticated
	}
	f := &flow{g: g, digest: sha256.Sum256([]byte(password))}
	invalid := f.parse(username)
	g.mu.Lock()
	defer g.mu.Unlock()
	login := g.logins[f.digest]
	switch {
	case !g.fresh(time.Now()):
		return nil, notReady
	case login == nil || login.Name != f.principal:
		return nil, invalidCredentials
	case invalid != nil && strings.Contains(invalid.Text, password):
		return nil, invalidParameter("a key", "is the password; separate the two with a colon")
	case invalid != nil:
		return nil, invalid
	case f.ttl > g.maxTTL:
		return nil, invalidParameter("ttl", "must not exceed the operator's --max-lease-ttl of "+g.maxTTL.String())
	}
	f.account = g.accounts[login.Name]
	if f.account == nil {
		f.account = &account{}
		g.accounts[login.Name] = f.account
	}
	if f.account.flows >= g.o.MaxPerPrincipal {
		return nil, tooManyOfPrincipal
	}
	f.account.flows++
	if f.principal = login.Name; f.ttl == 0 {
		f.ttl = min(defaultTTL, g.maxTTL)
	}
	return f, nil
}

// CutAll closes every connection to a proxy, including those that are still being set up, and allows no new one.
func (g *Gateway) CutAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	g.cutFlows(func(*flow) bool { return true })
}

// cutFlows closes the connections of the flows for which which is true. g.mu is held.
func (g *Gateway) cutFlows(which func(*flow) bool) {
	for f := range g.flows {
		if which(f) {
			if f.cut = true; f.conn != nil {
				f.conn.Cut()
			}
		}
	}
}
