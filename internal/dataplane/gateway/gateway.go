// Package gateway is the backend of egress-gateway. It admits clients (admission.go), and passes
// each of their tunnels and requests through a pipeline (route.go), which New builds:
//
//	front end ──▶ filter ──▶ cache ──▶ pagewatch ──▶ robots ──▶ affinity ──▶ resume ──▶ retry ──▶ exits
//	                                                                                          └─▶ tries ──▶ send ──▶ transport
//
// A gateway stores nothing. It follows the operator's updates, and regularly reports back
// (report.go). This package only wires the parts together. Each of them is a package below this
// one, and guards its own state. The directories group them:
//
//   - stages has the steps of the pipeline, from filter to retry.
//   - exits chooses the exit of each try.
//   - judgement draws conclusions about sites and exits from the results of tries. It is pure.
//   - connections carries a try to the site, and its response back.
//   - limits has the Budgets, the rates and the memory that requests must stay within.
//   - reporting has what the gateway tells the operator and its users.
//
// An inspected request passes the parts in this order:
//
//  1. forwardproxy ends the client's TLS, and reads the request or stream into a message.Request. Under
//     mirror, the Request carries the client's handshake. distrust notices clients that reject the
//     certificate.
//  2. gateway adds who the client is, asks ownership whose the request is, waits until memory has
//     room for it, and passes it to the first pipeline.Stage.
//  3. filter and robots reject what the client may not fetch, and affinity ties a redirect, a login
//     or a signed link to its exit. cache responds by itself if the client has asked for it and the
//     file is stored.
//  4. retry begins its loop, and asks exits for a try. Only retry keeps the history of the
//     request's tries.
//  5. exits picks an exit from its inventory or asks the operator, and waits in pacing if the site
//     is paced.
//  6. send, through which every request to a site passes, checks and counts the request. transport
//     sends it over an idle, shared or new connection, and returns a response or a fault. If the
//     response is late, tries starts a second try beside it.
//  7. site classifies the response, and responsebody holds its body back. retry reports the result to
//     exits, whose evidence has what quality knows about the proxy and what blocks knows about the site.
//  8. retry.Decide says whether the client gets the response, or another try follows.
//  9. After a blocked response, control sends the control requests that exits asks for, and the
//     loop waits for the verdict.
//  10. resume continues or repeats a body that breaks off, and pagewatch looks for block pages that
//     no rule knows. Once the client has the body, the try ends, and accounting and requestlog
//     record the request. If it belongs to an epx run, runs tells the run how the request has ended.
//
// A tunnel takes the same path as a request with the method CONNECT, without steps 7 and 9.
//
// Twice a second, a report extends the gateway's leases and carries its usage to the operator. Rows
// of usage are numbered, so that a repeated report counts once. After a change of leader or an
// outage of an hour, one report can count twice.
//
// Each kind of extension has one place:
//
//   - A kind of block: builtIn in site/builtin.go; and stages/retry/decide_rejections.go if it is retried
//     differently.
//   - A filter: the list in filter.New.
//   - An HTTP version: towards sites, transport.RoundTrip. Towards clients, a front end that calls
//     a forwardproxy.Route.
//
// A new field of a Site needs several places. Add it to SiteSpec in api/v1alpha1, and then run
// TestSiteSpec_EveryListOfFieldsIsComplete in internal/cli, which names each place that lacks it:
//
//   - the rule above SiteSpec, which forbids other fields beside hostsWithHeader;
//   - site.Spec, and the conversions siteobject.Spec and siteobject.Object;
//   - the flag in cli/cmd/site/create.go, and overlay in from.go beside it;
//   - cli/advice/sites.go, if the field needs inspection.
//
// A field that switches a feature on or off also belongs in the state column in cli/cmd/site/get.go.
// An older gateway ignores the field, so see whether gatewayapi.LowestGateway must be raised.
// make generate updates the CRD, its copy in the chart, the deep copy and the reference pages.
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
//
//   - R38. A capped proxy (one with a lease limit) is used only under a lease. When that lease
//     ends, its connections are closed before the slot is reused.
//   - R39. A ban closes the uninspected connections from that exit to the site, and no new
//     connection or inspected request uses the exit for it.
//   - R40. A drain waits until every gateway knows of it and has no connection through the proxy,
//     or until --drain-timeout.
//   - R41. A connection needs a current password and uses only proxies that its principal may see.
//   - R52. A request uses no tier above its maxTier, and a forbidden robots.txt sends no page to a
//     higher tier.
//   - R53. A spent Budget closes the connections that it covers, and holds while the operator is
//     away, within the limits in docs/reference/gateway/limits.md. A request that has paid its
//     whole price may finish, and the --budget of epx run lets its stopping command upload.
package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"hash/maphash"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/distrust"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/silence"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/affinity"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/cache"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/filter"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pagewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/resume"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/retry"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/robots"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

const (
	// meterInterval is how often the traffic of open connections is counted against their Budgets.
	// This cannot be left to the reports, because an operator that hangs can delay them.
	meterInterval = 100 * time.Millisecond
	// maxRecentQueries limits how many of the operator's queries may wait for the gateway's
	// response. A query beyond this limit gets no response.
	maxRecentQueries = 64
)

// Options configure a Gateway. All but TLS, SiteRoots, Via, Destinations, Memory, CacheSize, Place,
// Clock, Log, IdleTime, RoomPatience, ClientStopping, Run, Applied and Network are required.
type Options struct {
	// API is the operator's URL.
	API string
	// Token is the value of GATEWAY_TOKEN, with which the gateway authenticates to the operator.
	Token string
	// TLS configures the connections to the operator if API is an https URL.
	TLS *tls.Config
	// SiteRoots are the CA certificates that verify the sites of inspected requests. Nil means the
	// system's CA certificates.
	SiteRoots *x509.CertPool
	// Via is the proxy through which the other proxies are reached.
	Via *upstream.Via
	// Destinations has the internal addresses that clients may ask for.
	Destinations forwardproxy.DestinationPolicy
	// DialTimeout limits one try to open a tunnel. Connecting to the proxy may take a third of
	// DialTimeout, and all tries of a request together may take twice DialTimeout.
	DialTimeout time.Duration
	// MaxStale is how long the gateway keeps serving from the operator's last updates after it has
	// last heard from the operator.
	MaxStale time.Duration
	// MaxPerPrincipal limits the open tunnels and running plain requests of each principal.
	MaxPerPrincipal int
	// MaxSessions limits the sessions of each principal.
	MaxSessions int
	// MaxConnections is the server's limit on client connections. If there are several principals,
	// each gets a share of the limit.
	MaxConnections int
	// Memory limits how much memory inspected traffic uses.
	Memory memory.Limits
	// CacheSize is the size of the response cache in bytes (cache.Options.Size). It is reduced if
	// Memory does not allow that much.
	CacheSize int
	// Place is reported to the operator as budget.Spending.Place. It is equal only for gateways
	// that cannot serve at the same time, such as a killed gateway and its successor.
	Place string
	// Clock times everything but the deadlines of sockets and of calls to the operator. It defaults
	// to the real clock.
	Clock clock.WithTickerAndDelayedExecution
	Log   logr.Logger
	// IdleTime and RoomPatience say when unused connections are closed, as in transport.Options.
	IdleTime, RoomPatience time.Duration
	// IgnoreSpeed is as in exits.Options.
	IgnoreSpeed bool
	// ClientStopping reports whether the gateway's only client has been told to stop, as in
	// exits.Options.
	ClientStopping func() bool
	// Run, unless it is nil, is the run of the command epx run to which every request belongs.
	Run *runs.Run
	// Applied, unless it is nil, is called with each update from the operator once the update is in
	// effect. It must not block, and must not change the update.
	Applied func(*gatewayapi.Update)
	// ReportRequests, unless it is nil, asks for a complete report to the operator at once. The
	// gateway closes each channel that it receives once it has sent that report.
	ReportRequests <-chan chan struct{}
	// Network is zero outside a simulation.
	Network Network
}

// Network replaces the sockets and the random seed of a gateway, so that the gateway can run in
// simulated time.
type Network struct {
	// Operator carries the calls to the operator's API.
	Operator http.RoundTripper
	// Sites carries the requests that go through proxies to sites. Connections are opened ahead only
	// if it is also a transport.Opener.
	Sites transport.Sender
	// Seed fixes the order in which idle proxies are first used, and the exit IDs that are
	// generated for rotating proxies, as in inventory.Options. If it is 0, both are random.
	Seed uint64
	// Trace, unless it is nil, receives the gateway's conclusions about sites.
	Trace blocks.Tracer
}

// Gateway implements forwardproxy.Backend.
type Gateway struct {
	o        Options
	sites    site.Holder
	operator *operatorclient.Client
	issuer   *issuer.Issuer

	admission *admission
	memory    *memory.Budget
	history   *ownership.History
	ranged    rangedURLs
	// unanswered counts the inspected requests that have no response yet.
	unanswered atomic.Int64
	// filters is the first stage of the pipeline.
	filters   *filter.Stage
	cache     *cache.Stage
	pages     *pagewatch.Stage
	exits     *exits.Manager
	pacing    *pacing.Queue
	controls  *control.Sender
	sender    *send.Sender
	transport *transport.Transport

	usage    *accounting.Usage
	budgets  *accounting.Budgets
	requests requestlog.Log
	distrust distrust.Table
	runs     *runs.Registry
	reporter *reporter

	// budgetsSet wakes enforceBudgets when an update from the operator has set Budgets.
	budgetsSet timing.Signal
	// queries holds the operator's unanswered queries for recent requests and for usable exits.
	queries chan gatewayapi.RecentQuery
}

// New returns a gateway that rejects every client until Run has received a snapshot.
func New(o Options) *Gateway {
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	g := &Gateway{o: o, budgetsSet: timing.NewSignal(), queries: make(chan gatewayapi.RecentQuery, maxRecentQueries)}
	reportDue, patience := timing.NewSignal(), o.DialTimeout*2/3
	g.operator = operatorclient.New(operatorclient.Options{
		API:       o.API,
		Token:     o.Token,
		TLS:       o.TLS,
		Transport: o.Network.Operator,
		Clock:     o.Clock,
		Log:       o.Log,
	})
	g.issuer = issuer.New(issuer.Options{Clock: o.Clock, Log: o.Log, Sign: g.operator.Sign})
	g.usage = accounting.NewUsage(g.Shared)
	g.budgets = accounting.NewBudgets(o.Place)
	g.memory = memory.NewBudget(o.Memory, g.Shared, o.Clock)
	g.transport = transport.New(transport.Options{
		SiteRoots: o.SiteRoots, ConnectTimeout: o.DialTimeout / 3, IdleTime: o.IdleTime, RoomPatience: o.RoomPatience,
		Unused: g.usage.AddUnused, Backlog: g.memory.Optional, Clock: o.Clock,
		Via: o.Via,
	})
	g.pacing = pacing.New(pacing.Options{Ask: g.operator.Pace, Sites: &g.sites, Shared: g.Shared, Clock: o.Clock})
	g.history = ownership.NewHistory()
	g.ranged.seed = maphash.MakeSeed()
	robotsFiles := robots.NewCache(&g.sites)
	sites := cmp.Or[transport.Sender](o.Network.Sites, g.transport)
	opener, _ := sites.(transport.Opener)
	g.exits = exits.New(exits.Options{
		Lease: g.operator.Lease, Transport: g.transport, Opener: opener, Pacing: g.pacing, Usage: g.usage,
		Budgets: g.budgets, Sites: &g.sites, CrawlDelay: robotsFiles.CrawlDelay,
		ReportDue: reportDue, Patience: patience, MaxStale: o.MaxStale, MaxSessions: o.MaxSessions, Clock: o.Clock,
		ClientStopping: o.ClientStopping, MayRefetch: g.history.MayRefetch, IgnoreSpeed: o.IgnoreSpeed,
		Seed: o.Network.Seed, Trace: o.Network.Trace,
	})
	g.sender = send.New(sites, g.history, o.Clock)
	g.controls = control.NewSender(control.Options{
		Sender: g.sender, Usage: g.usage, Allows: robotsFiles.Allows,
		Review:  func(r control.Response) site.Summary { return g.pages.Review(r) },
		Timeout: o.DialTimeout, Clock: o.Clock, Log: o.Log,
	})
	g.admission = newAdmission(o, g.exits, g.memory.Connections)

	runner := &tries.Runner{
		Sender:   g.sender,
		Controls: g.controls,
		Silence:  &silence.Table{},
		Bodies:   responsebody.NewStore(g.memory.Optional, o.Clock, o.Log),
		Clock:    o.Clock,
		Log:      o.Log,
	}
	retries := retry.New(retry.Options{
		Exits: g.exits, Tries: runner, Controls: g.controls, Usage: g.usage,
		Bodies:      requestbody.NewStore(g.memory.Optional, o.DialTimeout),
		DialTimeout: o.DialTimeout, CheckAfter: patience, Clock: o.Clock,
	})
	resuming := resume.New(runner.Bodies, o.Clock, o.Log, retries)
	affinities := affinity.New(o.Clock, resuming)
	polite := robots.New(robots.Options{Cache: robotsFiles, NamespacesOf: g.exits.NamespacesOf, Clock: o.Clock},
		affinities)
	g.pages = pagewatch.New(pagewatch.Options{
		Sites:  &g.sites,
		Usage:  g.usage,
		Memory: g.memory.NewCache(),
		Shared: g.Shared,
		Clock:  o.Clock,
		Log:    o.Log,
	}, polite)
	g.cache = cache.New(cache.Options{
		Size: o.Memory.BoundCache(o.CacheSize), Authenticate: g.exits.Authenticate,
		Usage: g.usage, Shared: g.Shared, Clock: o.Clock,
	}, g.pages)
	g.filters = filter.New(filter.Options{
		Internal:          o.Destinations.Internal,
		AllowPrivateNames: o.Destinations.AllowsPrivateNetwork(),
		IsMetadataService: forwardproxy.IsMetadataService,
		HostsOf:           g.exits.HostsOf,
		Sites:             &g.sites,
		NamespacesOf:      g.exits.NamespacesOf,
	}, g.cache)
	g.runs = runs.NewRegistry(o.Clock)
	g.reporter = &reporter{
		operator: g.operator, exits: g.exits, pacing: g.pacing, pages: g.pages,
		affinity: affinities, history: g.history,
		sender: g.sender, usage: g.usage, budgets: g.budgets, runs: g.runs,
		distrust: &g.distrust, silence: runner.Silence, due: reportDue, requests: o.ReportRequests, clock: o.Clock,
	}
	return g
}

// Run applies the operator's updates and sends reports to the operator until ctx ends. It then
// releases the gateway's leases, so the server must be shut down first.
func (g *Gateway) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { g.operator.Follow(ctx, g.apply, g.disconnected) })
	running.Go(func() { g.issuer.Run(ctx) })
	running.Go(func() { g.pacing.Run(ctx) })
	running.Go(func() { g.enforceBudgets(ctx) })
	running.Go(func() { g.answerQueries(ctx) })
	g.reporter.run(ctx)
	running.Wait()
	g.pages.Stop()
	g.controls.Stop(g.exits.CutChecks)
	g.exits.StopOpening()
	g.transport.Close()
	g.reporter.report(context.WithoutCancel(ctx), exits.Last)
	g.operator.Close()
}

// apply passes an update from the operator to the parts of the gateway that it concerns.
func (g *Gateway) apply(u *gatewayapi.Update, snapshot bool) {
	for _, query := range u.Recent {
		select {
		case g.queries <- query:
		default:
		}
	}

	if u.Sites != nil {
		g.sites.Set(site.NewIndex(u.Sites.All))
	}
	if u.Settings != nil {
		g.issuer.SetAuthority(u.Settings.Authority)
	}
	if snapshot {
		g.pacing.SetConnected(true)
	}

	g.pages.Unban(u.Unbans)
	g.exits.Apply(u, snapshot)
	if u.Budgets != nil && g.budgets.Any() {
		g.reporter.due.Send()
		g.budgetsSet.Send()
	}

	if g.o.Applied != nil {
		g.o.Applied(u)
	}
}

func (g *Gateway) disconnected() {
	g.pacing.SetConnected(false)
	g.exits.Disconnected()
}

// enforceBudgets closes the connections that a Budget no longer allows, until ctx ends.
func (g *Gateway) enforceBudgets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.budgetsSet:
		}

		for g.budgets.Any() && ctx.Err() == nil {
			g.exits.EnforceBudgets()
			timing.Wait(ctx, g.o.Clock, nil, g.o.Clock.Now().Add(meterInterval))
		}
	}
}

// answerQueries responds to the operator's queries until ctx ends.
func (g *Gateway) answerQueries(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case query := <-g.queries:
			// If the call fails, the operator tells its client that a gateway's response is
			// missing.
			_ = g.operator.Recent(ctx, g.answer(query))
		}
	}
}

func (g *Gateway) answer(q gatewayapi.RecentQuery) *gatewayapi.RecentResponse {
	if len(q.Hosts) > 0 {
		return &gatewayapi.RecentResponse{ID: q.ID, Standings: g.exits.Standings(&q, g.requests.Requesters(&q))}
	}
	return g.requests.Search(q, g.o.Clock.Now())
}

// Ready reports whether the gateway's copy of the operator's state is recent enough to serve
// clients.
func (g *Gateway) Ready() bool { return g.exits.Ready() }

// Mismatch says which side to upgrade if the gateway and its operator cannot work together.
// Otherwise it returns "".
func (g *Gateway) Mismatch() string { return g.operator.Mismatch() }

// Shared reports whether the gateway serves more than one principal.
func (g *Gateway) Shared() bool { return g.exits.Shared() }

// HasUnansweredRequests reports whether an inspected request waits for its response.
func (g *Gateway) HasUnansweredRequests() bool { return g.unanswered.Load() > 0 }

// CutAll closes every connection to a proxy, including connections that are still being set up, and
// allows no new connections.
func (g *Gateway) CutAll() {
	g.exits.CutAll()
	g.transport.CloseSpares()
}
