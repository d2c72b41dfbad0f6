package exits

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
)

// Try is one use of one exit for one host. It implements transport.User and message.TunnelMeter, whose methods any goroutine may call.
// The others belong to the goroutine of its request.
type Try struct {
	m *Manager
	// request is nil for a check, which can outlive it.
	request *request
	client  *Client
	host    string
	// Effort is that of the request when the try began.
	Effort breadth.Effort
	// crawled is as in request.
	crawled *breadth.Host
	exit
	// spec is the state of the proxy when it was chosen, with the credentials of the exit.
	spec  *spec
	site  site.Site
	scope scope
	// lease is the one under which the proxy is used, or nil.
	lease   *lease
	purpose purpose
	// stock and failing are as in transport.Route.
	stock   *transport.Stock
	failing bool

	// screened says that the principal had hosts when the try began. serverName is what the client has then sent in its tunnel.
	screened   bool
	serverName string

	link
	activity activity

	// sent is when the request was about to be, and slowest is blocks.Overview.Slowest at that time.
	sent    time.Time
	slowest time.Duration
	// hasTurn says that the try has waited for a turn which no request has used yet.
	hasTurn bool
	// isTest says that the exit or its group is held back, so that only one request at a time may test it.
	isTest bool
	// testsScope says that the try ignores a limit which only another class of requests has met.
	testsScope bool
	// loginLimited says that the site limits the request's credentials.
	loginLimited bool
	// unpaced says that no learned rate applies, because the ID is dropped before it meets the limit.
	unpaced bool
	// rotation is nil unless the proxy may turn out to rotate, and the connection is kept to test that.
	rotation *rotationCheck
	// generation is quality.Rotation.Generation when the try began.
	generation int
	// trial says that the try goes through a group that is blocked for the site.
	trial bool
	// demand counts the try for lower tiers, unless it is nil.
	demand *demand
	// early says that the try has failed before its site had ever worked.
	early bool
	// blamed says that the try is in the usage as a failure of the proxy.
	blamed bool
	// rejection is nil unless the try is suspected. check, unless it is nil, begins when the try ends.
	rejection *blocks.Rejection
	check     *blocks.Check
	// overlapping has the tries that shared the exit when the site refused this one, before it had served the group. The verdict waits for
	// them, because the refusals of a limit on connections arrive sooner than the pages.
	overlapping []*Try
}

type purpose uint8

const (
	// forRelay is for a tunnel, and for a plain request that is not inspected.
	forRelay purpose = iota
	forInspection
	forCheck
)

// Proxy returns the state of the proxy when it was chosen. The caller must not change it.
func (t *Try) Proxy() *gatewayapi.Proxy { return &t.spec.Proxy }

// Site returns what governs the host for this exit.
func (t *Try) Site() site.Site { return t.site }

func (t *Try) siteKey() blocks.Key { return blocks.Key{Namespace: t.spec.Namespace, Site: t.site.Key} }

func (t *Try) known() *blocks.Site { return t.m.evidence.known.Get(t.scope.key) }

// UsageKey names the row of the usage that t counts in.
func (t *Try) UsageKey() accounting.Key {
	return accounting.Key{Proxy: t.spec.Name, Group: t.spec.groupKey, Principal: t.client.Principal, Target: t.host}
}

// Blamed reports whether t is in the usage as a failure of its proxy.
func (t *Try) Blamed() bool { return t.blamed }

// Route says how to send the request. The connections of inspected requests are never shared between principals or sessions.
func (t *Try) Route() transport.Route {
	r := transport.Route{
		ProxyID: t.spec.ID, Exit: t.ExitName(), Proxy: &t.spec.Upstream, Authorization: t.spec.authorization, Stock: t.stock, Failing: t.failing, User: t,
	}
	if strings.HasPrefix(t.spec.Group, gatewayapi.SourceGroup) {
		r.List = t.spec.groupKey
	}
	if t.purpose != forRelay {
		r.Owner = transport.Owner{Principal: t.client.Principal, Session: t.client.Session}
		r.Trust = t.trust()
		r.Mirrors = t.client.Mirror || t.site.Spec != nil && t.site.Spec.Mirror
		r.Capped = t.spec.Capped
	}
	return r
}

func (t *Try) trust() sitecert.Trust {
	return sitecert.Trust{SkipVerify: t.site.SkipsVerification(t.host), CA: t.spec.SiteCA}
}

// Attach implements transport.User.
func (t *Try) Attach(s transport.Stream) bool {
	t.meter()
	return t.link.set(s)
}

// Detach implements transport.User.
func (t *Try) Detach(keep func()) bool {
	t.meter()
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	intact, current := t.link.set(nil), t.proxy.spec
	// A capped proxy has no connection without a lease.
	if !intact || current.Capped || !current.Serving || t.proxy.removed || t.overBudget(t.m.o.Clock.Now()) {
		return false
	}
	keep()
	return true
}

// Patience returns for how long the site may be silent before Silent is worth calling.
func (t *Try) Patience() time.Duration { return max(t.m.o.Patience, t.slowest*3/2) }

// Received implements transport.User.
func (t *Try) Received() { t.activity.received.Add(1) }

// Moved implements message.TunnelMeter.
func (t *Try) Moved(up, down int) {
	a, uptime := &t.activity, int64(t.m.o.Clock.Since(t.m.started))
	a.moved.Store(uptime)
	if up > 0 {
		a.awaiting.Store(true)
		a.sent.Store(uptime)
	}
	if down > 0 {
		a.received.Add(1)
		a.awaiting.Store(false)
	}
}

// End gives the exit back, after the response has been closed. It returns the control requests that the response calls for. They
// begin only now, so that they do not exceed the proxy's cap.
func (t *Try) End() (checks []*Check) {
	t.meter()
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	t.crawled.Tried(now)
	if t.rejection != nil {
		checks = m.judge(t, now)
	}
	checks = m.addOwnCheck(checks, t, t.lease, now)
	if t.activity.mute() && !t.WasCut() {
		m.health.strike(t, now)
	}
	m.end(t, now)
	return checks
}

// register counts t as under way.
func (m *Manager) register(t *Try, now time.Time) {
	t.stock = t.proxy.openStock()
	t.generation = t.proxy.quality.Rotation.Generation
	t.failing = t.proxy.reputation.everywhere.Active(now)
	m.tries[t] = time.Time{}
	t.proxy.addLoad(1)
	m.vendor.use(t.vendor)
	if t.Effort == breadth.Brief {
		t.crawled.Pending++
	}
	if t.lease != nil {
		t.lease.users++
		t.lease.served = t.lease.served || t.purpose == forRelay
	}
}

// end undoes register. The traffic of t has been metered, and its connection is closed or idle.
func (m *Manager) end(t *Try, now time.Time) {
	m.health.noteData(t, now)
	delete(m.tries, t)
	t.proxy.addLoad(-1)
	t.proxy.backlog.remove(t)
	m.endBriefTry(t)
	if t.lease != nil {
		m.leases.unuse(t.lease, now)
	}
	if t.demand != nil {
		t.demand.open--
	}
	if t.trial {
		m.observe(t, blocks.TrialOver{Exit: m.evidence.describe(t.exit)}, now)
	}
	m.vendor.release(t.vendor, now)
}

// link has the stream of a try. It has its own mutex, so that traffic can be counted and cut without that of the Manager.
type link struct {
	mu sync.Mutex
	// stream is nil before the try has connected, and once its connection is idle, because further bytes are another try's.
	stream transport.Stream
	// severed says that the gateway has cut the stream, or will cut it once it exists.
	severed  bool
	silenced atomic.Bool
}

// set replaces the stream, and reports false if the link has been cut.
func (l *link) set(s transport.Stream) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stream = s
	return !l.severed
}

// Cut closes the connection of the try, now or once it exists.
func (l *link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.severed = true
	if l.stream != nil {
		l.stream.Cut()
	}
}

// WasCut implements transport.User. The gateway cuts a try because of a ban, a failed probe, a Budget or the end of a lease.
func (l *link) WasCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.severed
}

// WasSilenced reports whether the try was cut because neither it nor a control request got a response.
func (l *link) WasSilenced() bool { return l.silenced.Load() }

func (l *link) takeTraffic() (up, down int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil {
		return 0, 0
	}
	return l.stream.TakeTraffic()
}

// reach says how far a try has got.
type reach = uint32

const (
	reachedNothing reach = iota
	// reachedSite means that what arrives is from the site, and openTunnel that the try is also the client's tunnel.
	reachedSite
	openTunnel
)

// activity is what has moved through a try. It needs no mutex.
type activity struct {
	reach atomic.Uint32
	// received counts how often data has arrived, and noted is that count at the last takeNews.
	received, noted atomic.Int64
	// awaiting says that the client of a tunnel has sent the last data.
	awaiting atomic.Bool
	// moved is when a tunnel last carried data, and sent when it last carried the client's. Both count from Manager.started.
	moved, sent atomic.Int64
}

func (a *activity) responded() bool { return a.received.Load() > 0 }

// hasNews reports whether the site has sent data since the last takeNews.
func (a *activity) hasNews() bool {
	return a.reach.Load() != reachedNothing && a.received.Load() != a.noted.Load()
}

// takeNews reports whether these are the first.
func (a *activity) takeNews() (first bool) { return a.noted.Swap(a.received.Load()) == 0 }

// idle reports whether this is an open tunnel whose client is not waiting for a response, as far as the gateway can see.
func (a *activity) idle() bool { return a.reach.Load() == openTunnel && !a.awaiting.Load() }

// mute reports whether this is an open tunnel that has never answered its client. Some proxies accept every CONNECT and relay nothing.
func (a *activity) mute() bool {
	return a.reach.Load() == openTunnel && a.awaiting.Load() && !a.responded()
}
