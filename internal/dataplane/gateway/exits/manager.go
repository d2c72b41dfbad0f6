package exits

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// callTimeout is how long a request waits beyond its own limit for something that is already on its way from the operator.
const callTimeout = operatorclient.CallTimeout

// Options configure a Manager. All but ClientStopping are required.
type Options struct {
	// Lease asks the operator for one.
	Lease     func(context.Context, *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error)
	Transport *transport.Transport
	Pacing    *pacing.Queue
	Usage     *accounting.Usage
	Budgets   *accounting.Budgets
	Sites     *site.Holder
	// CrawlDelay returns that of a host's robots.txt for a namespace, or 0. It must not block.
	CrawlDelay func(namespace, host string) time.Duration
	// MayRefetch is as in blocks.NewTable.
	MayRefetch func(principal, address, path string) bool
	// ReportDue is sent when something should be reported without delay.
	ReportDue timing.Signal
	// MaxStale is how long the view is used after the operator was last heard from.
	MaxStale time.Duration
	// Patience is for how long a site may be silent before a control request is sent, unless it is known to be slow.
	Patience time.Duration
	// ClientStopping reports whether the gateway's only client has been told to stop. It must not block.
	ClientStopping func() bool
	// MaxSessions bounds the sessions of one principal.
	MaxSessions int
	Clock       clock.WithTickerAndDelayedExecution
}

// Manager has all exits of one gateway. It is safe for concurrent use, and none of its methods blocks.
type Manager struct {
	o       Options
	started time.Time

	mu       sync.Mutex
	view     *view
	tries    openTries
	vendor   *vendorExits
	leases   *leases
	evidence *evidence
	quality  quality.Table
	noticed  noticedProxies
	crawls   crawls
	breadth  breadth.Table
	surveys  surveyCache
	demand   tierDemand
	health   healthReport
	acks     acknowledgements
	waiting  waitingRequests
	// queued counts the requests in the operator's queue.
	queued fair.Counts
}

// New returns a Manager that has no exit until it gets a snapshot.
func New(o Options) *Manager {
	m := &Manager{o: o, started: o.Clock.Now(), view: newView(o), tries: openTries{}, crawls: crawls{}, noticed: noticedProxies{}}
	m.demand.byKey = map[demandKey]*demand{}
	m.health = healthReport{failing: map[string]struct{}{}, working: map[string]struct{}{}}
	m.waiting.all = map[*request]struct{}{}
	known := blocks.NewTable(o.MayRefetch)
	m.vendor = &vendorExits{
		known: known, quality: &m.quality, transport: o.Transport, reportDue: o.ReportDue,
		byName: map[string]*vendorExit{}, reusable: map[reuseKey][]*vendorExit{},
	}
	m.leases = newLeases(o, m.tries, m.vendor, m.expire)
	m.evidence = &evidence{view: m.view, reportDue: o.ReportDue, known: known, silent: map[silenceKey][]*Try{}}
	return m
}

// Ready reports whether the view is recent enough to serve from.
func (m *Manager) Ready() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view.fresh(m.o.Clock.Now())
}

// Shared reports whether the gateway serves more than one principal. It takes no lock.
func (m *Manager) Shared() bool { return m.view.settings.Load().shared }

// Login is what the operator allows a client.
type Login struct {
	// Principal equals that of the client, but does not keep its whole user name in memory.
	Principal string
	// MaxTTL bounds sessions.
	MaxTTL time.Duration
	// MayInspect says that the operator has a CA.
	MayInspect bool
}

// Authenticate checks the principal and the password of c.
func (m *Manager) Authenticate(c *Client) (Login, *Refusal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	login, settings := m.view.loginOf(c), m.view.settings.Load()
	switch {
	case !m.view.fresh(m.o.Clock.Now()):
		return Login{}, because(NotReady)
	case login == nil:
		return Login{}, because(InvalidCredentials)
	}
	return Login{Principal: login.Name, MaxTTL: settings.MaxTTL.Duration(), MayInspect: settings.Authority != ""}, nil
}

// NamespacesOf returns those in which c could get an exit, now or later.
func (m *Manager) NamespacesOf(c *Client) (namespaces []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k := range m.view.kinds(c) {
		if !slices.Contains(namespaces, k.namespace) {
			namespaces = append(namespaces, k.namespace)
		}
	}
	return namespaces
}

// CutChecks makes the control requests that are under way fail.
func (m *Manager) CutChecks() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tries.cut(func(t *Try) bool { return t.purpose == forCheck || t.request.query.Peer == nobody })
}

// CutAll makes every try fail, including those that are still connecting, and allows no new one.
func (m *Manager) CutAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view.stopped = true
	m.tries.cut(func(*Try) bool { return true })
}

// expire closes the connections under a lease on a capped proxy that could not be extended.
func (m *Manager) expire(l *lease) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.proxy.spec.Capped && !l.granted.After(m.o.Clock.Now()) {
		m.leases.cut(l)
	}
}

// Stats are figures for metrics.
type Stats struct {
	// Connected says that the operator is delivering updates. ViewAge is the time since the last one, or 0 before the first.
	Connected bool
	ViewAge   time.Duration
	// Available counts the proxies that take new connections, and Sessions those that are cached.
	Available, Sessions int
	// BlockedGroups counts a group once for each site that blocks it.
	BlockedGroups int
}

// Stats returns the present figures.
func (m *Manager) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Stats{
		Connected: m.view.connected, Available: m.view.picker.available, Sessions: len(m.leases.sessions), BlockedGroups: m.evidence.known.CountBlocked(),
	}
	if !m.view.heard.IsZero() {
		s.ViewAge = m.o.Clock.Since(m.view.heard)
	}
	return s
}
