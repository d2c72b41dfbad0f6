package exits

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/recall"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// callTimeout is how long a request waits beyond its own deadline for something that is already on
// its way from the operator.
const callTimeout = operatorclient.CallTimeout

// Options configure a Manager. All but Opener, ClientStopping, Trace and Seed are required.
type Options struct {
	// Lease asks the operator for a lease.
	Lease     func(context.Context, *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error)
	Transport *transport.Transport
	// Opener opens connections ahead of their requests. If it is nil, none is opened.
	Opener  transport.Opener
	Pacing  *pacing.Queue
	Usage   *accounting.Usage
	Budgets *accounting.Budgets
	Sites   *site.Holder
	// CrawlDelay returns the Crawl-delay of a host's robots.txt for a namespace, or 0. It must not
	// block.
	CrawlDelay func(namespace, host string) time.Duration
	// MayRefetch reports whether a page may be fetched again as a control request. See blocks.NewTable.
	MayRefetch func(principal, address, path string) bool
	// ReportDue is signalled when something should be reported to the operator without delay.
	ReportDue timing.Signal
	// MaxStale is how long the gateway keeps using its last known proxies and settings after it
	// last heard from the operator.
	MaxStale time.Duration
	// Patience is how long the gateway waits for the other open tries through the same exit before it
	// decides why the site has refused a try. The time counts from when the refused try was sent.
	Patience time.Duration
	// ClientStopping reports whether the gateway's only client has been told to stop. It must not block.
	ClientStopping func() bool
	// MaxSessions bounds the sessions of one principal.
	MaxSessions int
	// IgnoreSpeed lets no exit count as slow. It is for tests in real time, in which a busy machine
	// would otherwise decide which exit a request gets.
	IgnoreSpeed bool
	// Trace receives the decisions about rejections in a simulation. Otherwise it is nil.
	Trace blocks.Tracer
	// Seed fixes the order in which idle proxies are first used, and the exit IDs that are
	// generated for rotating proxies. See inventory.Options.
	Seed  uint64
	Clock clock.WithTickerAndDelayedExecution
}

// Manager has all exits of one gateway. It is safe for concurrent use, and only StopOpening blocks.
type Manager struct {
	o       Options
	started time.Time
	poller  *timing.Poller
	// standings is standingTable, which cannot be named by the functions that its own rows call.
	standings []standingRow

	mu        sync.Mutex
	inventory *inventory.Inventory
	// view is the View of the inventory: what the operator has told the gateway.
	view       *inventory.View
	evidence   *judgement.Store
	tries      openTries
	silent     silentTries
	waiting    waitingRequests
	surveys    surveyCache
	shortlists shortlists
	demand     tierDemand
	acks       acknowledgements
	// lastResorts limits the requests to sites that refuse every exit.
	lastResorts    lastResorts
	queuedControls queuedControls
	vendorPauses   vendorPauses
	ahead          aheadOpener
	recall         recall.Table
	// servedAgain has the exits that an earlier crawl found refused, and that have served since the
	// last report.
	servedAgain []gatewayapi.Treatment
	// queued counts the requests in the operator's queue.
	queued fair.Counts
	// lastRequestID is the latest blocks.Request.ID that has been given out.
	lastRequestID uint64
}

// New returns a Manager that has no exit until the operator has sent its first full list of proxies
// (a snapshot).
func New(o Options) *Manager {
	m := &Manager{
		o:         o,
		started:   o.Clock.Now(),
		standings: standingTable,
		silent:    silentTries{},
		waiting:   newWaitingRequests(),
	}
	m.ahead.m = m
	m.poller = timing.NewPoller(o.Clock)
	m.queuedControls = queuedControls{}
	m.demand.byKey = map[demandKey]*demand{}
	m.evidence = judgement.New(judgement.Options{
		MayRefetch: o.MayRefetch, Waiting: m.waiting.forHost, IgnoreSpeed: o.IgnoreSpeed,
		IsGone: func(name, id string) bool { return m.view.Instance(name, id) == nil },
		Trace:  o.Trace,
	})

	m.inventory = inventory.New(inventory.Options{
		Transport: o.Transport, Budgets: o.Budgets, Sites: o.Sites,
		MaxStale: o.MaxStale, ReportDue: o.ReportDue, Clock: o.Clock, Seed: o.Seed,
		Cut:            func(l *inventory.Lease) { m.tries.cut(func(t *Try) bool { return t.lease == l }) },
		MayHaveExpired: m.expire,
		Forgotten:      func(e *inventory.VendorExit) { m.evidence.ForgetID(&e.Record, e.Name, &e.Proxy.Spec.Proxy) },
	})
	m.view = m.inventory.View
	return m
}

// Ready reports whether the gateway's information from the operator is recent enough to serve requests.
func (m *Manager) Ready() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view.IsFresh(m.o.Clock.Now())
}

// Shared reports whether the gateway serves more than one principal. It takes no lock.
func (m *Manager) Shared() bool { return m.view.Settings().Shared }

// Login is what the operator allows a client.
type Login struct {
	// Principal equals Client.Principal, but does not keep the client's whole user name in memory.
	Principal string
	// MaxTTL is the longest TTL that a session may have.
	MaxTTL time.Duration
	// MayInspect says that the operator has a certificate authority, which inspecting requests needs.
	MayInspect bool
	// Filter selects the proxies that the password allows. The caller must not change it.
	Filter gatewayapi.Filter
}

// Authenticate checks the principal and the password of c.
func (m *Manager) Authenticate(c *Client) (Login, *Refusal) {
	m.mu.Lock()
	defer m.mu.Unlock()

	login, settings := m.view.LoginOf(c), m.view.Settings()
	switch {
	case !m.view.IsFresh(m.o.Clock.Now()):
		return Login{}, because(NotReady)
	case login == nil:
		return Login{}, because(InvalidCredentials)
	}

	return Login{
		Principal:  login.Name,
		MaxTTL:     settings.MaxTTL.Duration(),
		MayInspect: settings.Authority != "",
		Filter:     login.Filter,
	}, nil
}

// NamespacesOf returns the namespaces in which c could get an exit, now or later.
func (m *Manager) NamespacesOf(c *Client) (namespaces []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k := range m.view.Kinds(c) {
		if !slices.Contains(namespaces, k.Namespace) {
			namespaces = append(namespaces, k.Namespace)
		}
	}
	return namespaces
}

// CutChecks makes the control requests that are under way fail.
func (m *Manager) CutChecks() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tries.cut(func(t *Try) bool { return t.purpose == forCheck || t.request().isControl() })
}

// CutAll makes every try fail, including those that are still connecting, and allows no new try.
func (m *Manager) CutAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view.Stop()
	m.ahead.stop()
	m.tries.cut(func(*Try) bool { return true })
}

func (m *Manager) expire(l *inventory.Lease) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inventory.Leases.Expire(l, m.o.Clock.Now())
}

// Stats are figures for metrics.
type Stats struct {
	// Connected says that the operator is delivering updates.
	Connected bool
	// ViewAge is the time since the operator's last update, or 0 before the first.
	ViewAge time.Duration
	// Available counts the proxies that take new connections.
	Available int
	// Sessions counts the cached sessions.
	Sessions int
	// BlockedGroups counts the blocked groups of proxies. A group counts once for each site that
	// blocks it.
	BlockedGroups int
	// Evictions counts the sites that were forgotten to make room.
	Evictions blocks.Evictions
}

// Stats returns the current values for the gateway's metrics.
func (m *Manager) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Stats{
		Connected: m.view.IsConnected(), ViewAge: m.view.Age(m.o.Clock.Now()), Available: m.view.Available(),
		Sessions: m.inventory.Leases.Sessions(), BlockedGroups: m.evidence.Sites.CountBlocked(),
		Evictions: m.evidence.Sites.Evictions(),
	}
}
