package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
)

// Try is one use of one exit for one host. It implements transport.User and message.TunnelMeter, whose
// methods any goroutine may call. Only the goroutine that sends the try may call the other methods.
type Try struct {
	m *Manager
	// search is the Search of the try's request. It is nil for a try with the purpose forCheck,
	// because a Check can outlive the client's request. The other control requests of a Check have
	// a Search of their own.
	search  *Search
	client  *Client
	purpose purpose
	// Effort is how hard the gateway was trying to get the request's URL when the try began.
	Effort breadth.Effort

	exit inventory.Exit
	// spec is the state of the proxy when it was chosen, with the credentials of the exit.
	spec *inventory.Spec
	// lease is the lease under which the proxy is used, or nil.
	lease *inventory.Lease
	// session is nil unless the try belongs to a session.
	session *inventory.Session
	// subject describes the try to package judgement.
	subject judgement.Subject
	// platform is the key of the hosting platform whose rate limit the host shared when the try
	// began, or zero.
	platform blocks.Key
	// corroborated is the try's rejection as package platforms has recorded it. It is nil unless
	// the rejection counts against the limit that the host shares with the other hosts of its
	// hosting platform.
	corroborated *judgement.PlatformRejection
	// generation is the proxy's judgement.Proxy.Generation when the try began. That value changes
	// when the proxy is found to rotate.
	generation int
	// stock has the spare connections to the proxy, as in transport.Route.
	stock *transport.Stock
	// failing says that the proxy was avoided for all hosts when the try began, as in transport.Route.
	failing bool
	// usesAhead says that the try may cause and use a connection that is opened ahead.
	usesAhead bool
	// next is nil unless the try's exit was picked before its request arrived.
	next *nextExit

	link
	open          openState
	activity      activity
	hostListCheck hostListCheck
	admission     admission
	// forbiddenBelow says that the site has already forbidden the request's URL through a lower tier.
	forbiddenBelow bool
	// status is that of the try's Outcome.
	status int
	// blame is that of the try's Conclusion.
	blame Blame
	// suspicion is nil unless the try has ended with a Conclusion that suspects its exit.
	suspicion *suspicion

	// sent is when the request was about to be sent.
	sent time.Time
	// hasTurn says that the site's pacing queues have let the try through, and that no request has
	// used that permission yet.
	hasTurn bool
	// demand is the entry that counts the try as traffic which a cheaper tier could serve, or nil.
	demand *demand
	// blamed says that the usage statistics count the try as a failure of the proxy.
	blamed bool
	fee    feeState
	// check is a series of control requests that tests the try's exit and begins when the try ends,
	// or nil.
	check *blocks.Check
}

type purpose uint8

const (
	// forRelay is for a tunnel, and for a plain request that is not inspected.
	forRelay purpose = iota
	forInspection
	forCheck
)

// newTry returns a try of client through the exit e. spec is the state of the exit's proxy. The try
// is not under way yet.
func (m *Manager) newTry(client *Client, host string, e inventory.Exit, spec *inventory.Spec) *Try {
	t := &Try{m: m, client: client, exit: e, spec: spec, generation: e.Proxy.Record.Generation()}
	t.subject = judgement.Subject{
		Principal: client.Principal,
		Host:      host,
		Spec:      &spec.Proxy,
		GroupKey:  spec.GroupKey,
		ExitID:    e.ID(),
		Proxy:     &e.Proxy.Record,
	}

	if e.Vendor != nil {
		t.subject.VendorID = &e.Vendor.Record
	}
	return t
}

// request returns the request of t. It must not be called for a try with the purpose forCheck,
// which has no Search.
func (t *Try) request() *request { return &t.search.request }

// need returns what package retry asks of the request of t now.
func (t *Try) need() *Need { return t.search.chooser.need }

// Proxy returns the state of the proxy when it was chosen. The caller must not change it.
func (t *Try) Proxy() *gatewayapi.Proxy { return &t.spec.Proxy }

// ExitName returns the name of the vendor's exit, or "" unless the proxy rotates.
func (t *Try) ExitName() string { return t.exit.VendorName() }

// IsListed reports whether the proxy of t comes from a proxy list, such as a vendor's.
func (t *Try) IsListed() bool { return t.spec.InList() }

// Site returns the site.Site that governs the try's host in the namespace of its exit.
func (t *Try) Site() site.Site { return t.subject.Site }

// known returns what is known about the site of t, or about the section or owner of t if the site
// limits that separately. The result can be nil.
func (t *Try) known() *blocks.Site { return t.m.evidence.Sites.Of(&t.subject) }

// isOutdated reports whether the proxy of t has been reclassified since t began: it was found to
// rotate its address, or to have a fixed address after all. The result of t is then evidence about
// the wrong kind of exit.
func (t *Try) isOutdated() bool {
	if t.exit.Vendor != nil {
		return t.exit.Proxy.Rotation() == nil
	}
	return t.generation != t.exit.Proxy.Record.Generation()
}

// UsageKey names the row of the usage statistics in which t is counted.
func (t *Try) UsageKey() accounting.Key {
	return accounting.Key{
		Proxy:     t.spec.Name,
		Group:     t.spec.GroupKey,
		Principal: t.client.Principal,
		Target:    t.subject.Host,
	}
}

// countAsFailed adds t to the usage statistics as a failure of its proxy, once.
func (t *Try) countAsFailed() {
	if t.blamed {
		return
	}
	t.blamed = true
	t.m.o.Usage.AddFailedTry(t.UsageKey())
}

// Blamed reports whether the usage statistics count t as a failure of its proxy.
func (t *Try) Blamed() bool { return t.blamed }

// Route says how to send the request. The connections of inspected requests are never shared
// between principals or sessions.
func (t *Try) Route() transport.Route {
	r := transport.Route{
		ProxyID: t.spec.ID, Exit: t.ExitName(), Proxy: &t.spec.Upstream,
		Authorization: t.spec.Authorization, Stock: t.stock, Failing: t.failing, User: t,
	}
	if t.IsListed() {
		r.List = t.spec.GroupKey
	}

	if t.purpose != forRelay {
		stated := t.Site().Spec
		r.Owner = transport.Owner{Principal: t.client.Principal, Session: t.client.Session}
		r.Trust = t.trust()
		r.Mirrors = t.client.Mirror || stated != nil && stated.Mirror
		r.Capped = t.spec.Capped
		r.TakesAhead = t.usesAhead && t.next != nil && t.next.conn != nil
	}
	return r
}

func (t *Try) trust() sitecert.Trust {
	return sitecert.Trust{SkipVerify: t.Site().SkipsVerification(t.subject.Host), CA: t.spec.SiteCA}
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

	intact, p := t.link.set(nil), t.exit.Proxy
	// A capped proxy has no connection without a lease.
	if !intact || p.Capped || !p.Spec.Serving || p.Removed || t.overBudget(t.m.o.Clock.Now()) {
		return false
	}
	keep()
	return true
}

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
		isFirst := a.received.Add(1) == 1
		a.awaiting.Store(false)
		if isFirst { // Record that the proxy works before the client has the response.
			t.m.noteData(t)
		}
	}
}
