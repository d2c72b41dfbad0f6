// Package gateway is the backend of egress-gateway: it authenticates clients, picks a proxy for each connection and connects
// through it.
//
// A gateway stores nothing. It watches the operator for proxies, cooldowns and principals (view.go), and picks uncapped
// proxies from that view without asking (picker.go). Sessions, capped proxies and requests that must wait go through the operator's
// ledger (hold.go), so all replicas agree on them. A regular report extends those leases, acknowledges withdrawals and carries the
// usage (report.go).
//
// A client (client.go) is who has been admitted. Its route (route.go) carries one request in one or more tries (try.go), each through
// the proxy that choose.go finds for it by the rules of package policy. retry.go decides what follows a failed try.
//
// A client that asks for inspection (inspect.go) has a route for each request, with a page (page.go). response.go classifies each
// response and withholds a blocked one, inquiry.go sends control requests (errand.go), standing.go keeps requests from exits that are held
// back, and bans.go tells the operator. Package blocks makes the decisions.
//
// A try leaves through an outlet (outlet.go): a proxy and, if that rotates, one of its exits. Inspected requests reuse the idle ones (shelves.go).
// A tunnel through a busy proxy starts on a connection that was opened in advance (spares.go).
//
// A request gets the lowest tier that has a usable exit (tiers.go). The bytes of each try count against the Budgets of its proxy (budgets.go).
//
// A route notes what happens to its request (story.go), and each principal's last ones are kept for the operator to ask for (recent.go).
//
// A request for a paced site is queued (lines.go) until it has a turn, which is a time and an exit (turn.go). The pacer (pacer.go) gets
// the turns from the operator.
package gateway

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// Idle connections for plain requests are closed before most proxies would close them.
	maxIdle, maxIdlePerProxy, idleTime = 4096, 128, 30 * time.Second
	// maxIdleToSites bounds the idle connections for inspected requests, each of which has up to 64 KiB of TLS buffers.
	maxIdleToSites = 2048
)

// Options configure a Gateway. All but TLS, SiteRoots, Destinations, Place, Clock and Log are required.
type Options struct {
	// API is the operator's URL, Token is GATEWAY_TOKEN, and TLS applies to an https URL.
	API, Token string
	TLS        *tls.Config
	// SiteRoots verify the sites of inspected requests. Nil means the system's.
	SiteRoots *x509.CertPool
	// Destinations has the internal addresses that clients may ask for.
	Destinations forwardproxy.DestinationPolicy
	// DialTimeout bounds one try to open a tunnel. A third of it bounds connecting to the proxy, and twice it all tries of a request.
	DialTimeout time.Duration
	// MaxStale is how long the view is used after the operator was last heard from.
	MaxStale time.Duration
	// MaxPerPrincipal bounds the open tunnels and running plain requests of a principal, and MaxSessions its sessions.
	MaxPerPrincipal, MaxSessions int
	// MaxConnections is the limit of the server, of which each of several principals gets a share.
	MaxConnections int
	// Place is budget.Spending.Place.
	Place string
	// Clock times everything but the deadlines of sockets and of calls to the operator. It defaults to the real clock.
	Clock clock.WithTickerAndDelayedExecution
	Log   logr.Logger
}

// Gateway implements forwardproxy.Backend. Its methods whose names end in Locked need mu to be held.
type Gateway struct {
	o        Options
	started  time.Time
	operator *operator
	dialer   upstream.Dialer
	// external is the dial policy for External proxies.
	external atomic.Pointer[func(netip.Addr) error]
	// pool has the idle connections for plain requests, and sitePool those for inspected ones.
	pool, sitePool *forwardproxy.Pool
	issuer         *issuer.Issuer
	sites          atomic.Pointer[site.Index]
	// totalWait is the time that requests have waited for their turns.
	totalWait atomic.Int64
	// life ends with Run, which then waits for errands, and for spares that are connecting.
	life    context.Context //nolint:containedctx // errands outlive the requests that cause them
	end     context.CancelFunc
	errands sync.WaitGroup
	// reportDue asks for a report now, and budgetsSet for Budgets to be enforced.
	reportDue, budgetsSet chan struct{}
	// queries are the operator's, for recent requests.
	queries chan gatewayapi.RecentQuery

	mu sync.Mutex
	view
	holds
	exits    vendorExits
	accounts map[string]*account
	// tries are those that are under way.
	tries map[*try]struct{}
	// spares are those of all proxies.
	spares map[*spare]struct{}
	// clients counts the admitted clients, and queued the requests in the operator's queue.
	clients, queued fair.Counts
	// usage, failing and working have not been reported yet. The last two have the names of proxies.
	usage            usageLog
	failing, working map[string]struct{}
	// outbox has the usage that has been reported, but not confirmed.
	outbox usageOutbox
	// known is what inspected responses have shown, as of the last sweep at swept.
	known     *blocks.Table
	swept     time.Time
	inquiries map[inquiryKey]*inquiry
	bans      []pendingBan
	pacing    pacing
	climbs    climbs
	// purses has one for each Budget. spendingDue says that even a prompt report must ask for their allowances.
	purses      []*purse
	spendingDue bool
	// absent has those whose Budget has left the published set, by ID.
	absent map[string]*purse
	// unsettled has, for each update whose tunnels may still have to be closed, the version before it. The oldest comes first.
	unsettled []uint64
	totals    totals
	// remembered counts the requests that have become recent ones.
	remembered uint64
	stopped    bool
	// countDue says that a proxy has been withdrawn since connections were last counted.
	countDue bool
}

// New returns a gateway that rejects every client until Run has received a snapshot.
func New(o Options) *Gateway {
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	g := &Gateway{
		o: o, operator: newOperator(o, rand.Text()), pool: forwardproxy.NewPool(maxIdle, maxIdlePerProxy, idleTime),
		reportDue: make(chan struct{}, 1), view: newView(), holds: newHolds(), accounts: map[string]*account{}, tries: map[*try]struct{}{},
		failing: map[string]struct{}{}, working: map[string]struct{}{}, started: o.Clock.Now(),
		sitePool: forwardproxy.NewPool(maxIdleToSites, maxIdlePerProxy, idleTime), known: blocks.NewTable(), inquiries: map[inquiryKey]*inquiry{},
		queries: make(chan gatewayapi.RecentQuery, maxRecentQueries), spares: map[*spare]struct{}{},
		absent: map[string]*purse{}, budgetsSet: make(chan struct{}, 1), pacing: newPacing(), exits: newVendorExits(), climbs: climbs{byKey: map[climbKey]*climb{}},
	}
	g.life, g.end = context.WithCancel(context.Background())
	g.issuer = issuer.New(issuer.Options{Clock: o.Clock, Log: o.Log, Sign: g.operator.sign})
	g.dialer.Policy = func(a netip.Addr) error { return (*g.external.Load())(a) }
	return g
}

// Run follows the operator and reports to it until ctx ends. It then releases its leases, so the server must be shut down first.
func (g *Gateway) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { g.follow(ctx) })
	running.Go(func() { g.issuer.Run(ctx) })
	running.Go(func() { (&pacer{g: g}).run(ctx) })
	running.Go(func() { g.enforceBudgets(ctx) })
	running.Go(func() { g.answerQueries(ctx) })
	g.reportRegularly(ctx)
	running.Wait()
	g.stopErrands()
	g.pool.Close()
	g.sitePool.Close()
	g.leave(context.WithoutCancel(ctx))
	g.operator.close()
}

func (g *Gateway) stopErrands() {
	g.end()
	g.mu.Lock()
	g.cutLocked(func(t *try) bool { return t.errand })
	g.reviewSparesLocked(true)
	g.mu.Unlock()
	g.errands.Wait()
}

// Ready reports whether the gateway has a view that is recent enough to serve from.
func (g *Gateway) Ready() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.freshLocked(g.o.Clock.Now())
}

// Shared reports whether the gateway serves more than one principal.
func (g *Gateway) Shared() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.shared
}

func (g *Gateway) freshLocked(now time.Time) bool {
	return !g.stopped && (g.connected || !g.heard.IsZero() && now.Sub(g.heard) <= g.o.MaxStale)
}

// CutAll closes every connection to a proxy, including those that are still being set up, and allows no new one.
func (g *Gateway) CutAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	g.cutLocked(func(*try) bool { return true })
	g.reviewSparesLocked(true)
}
