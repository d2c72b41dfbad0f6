package exits

import (
	"cmp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// proxy is one instance. It outlives its entry in the view while connections use it.
type proxy struct {
	// first is its entry in one class, which saves a cache miss per pick. slots chains the entries in all classes.
	first slot
	slots *slot
	load  int
	// tier and capped repeat the spec, for the same reason.
	tier   policy.Tier
	capped bool
	// owners stand for the proxy and its exits.
	owners [3]owner
	spec   *spec
	// coverage and perGB, which repeats the spec, are also read without the mutex.
	coverage   atomic.Pointer[accounting.Coverage]
	perGB      atomic.Int64
	reputation reputation
	backlog    backlog
	removed    bool
	// joined is when the proxy first became available, or zero.
	joined time.Time
	// ids gives out the gateway's own exits of a rotating proxy.
	ids rotating.Sequence
	// stock is nil before the first try that could use a spare, and after each change of the proxy.
	stock *transport.Stock

	quality quality.Proxy
}

// spec is the immutable state of a proxy.
type spec struct {
	gatewayapi.Proxy
	authorization string
	// groupKey has its namespace and group, as in gatewayapi.Usage.
	groupKey string
	// ipv6 says that the exit address is known, and is an IPv6 address.
	ipv6 bool
}

func newSpec(p gatewayapi.Proxy) *spec {
	ipv6 := len(p.Exits) > 0 && strings.Contains(p.Exits[0], ":")
	return &spec{Proxy: p, authorization: p.Upstream.Authorization(), groupKey: p.Namespace + "/" + p.Group, ipv6: ipv6}
}

func (s *spec) inPool() bool { return strings.HasPrefix(s.Group, gatewayapi.PoolGroup) }

// kind is equal for proxies between which no question about a whole class distinguishes. Such a question therefore takes time in
// proportion to the kinds, and not to the fleet.
type kind struct {
	namespace                                 string
	tier                                      policy.Tier
	coverage                                  *accounting.Coverage
	keepsSessions, available, exhausted, ipv6 bool
}

func (p *proxy) kind() kind {
	s := p.spec
	return kind{
		namespace: s.Namespace, tier: p.tier, coverage: p.coverage.Load(),
		keepsSessions: s.Rotating.KeepsSessions(), available: s.Available, exhausted: s.Exhausted != "", ipv6: s.ipv6,
	}
}

// closedBudget returns a Budget that keeps principal from using p, or nil.
func (p *proxy) closedBudget(principal string, now time.Time) *accounting.BudgetAccount {
	return p.coverage.Load().Closed(principal, now)
}

// openStock returns nil if an unused connection could cost money or exceed a cap. A rotating proxy can have a port for each exit, and its
// vendor bills traffic even if no price is set.
func (p *proxy) openStock() *transport.Stock {
	s := p.spec
	if p.stock == nil && s.Available && !p.removed && !s.Capped && s.Rotating == nil && s.PerGB == 0 && p.coverage.Load() == nil {
		p.stock = transport.NewStock(&s.Upstream)
	}
	return p.stock
}

// closeStock must follow each change of what openStock depends on. p can be nil.
func (p *proxy) closeStock(t *transport.Transport) {
	if p != nil && p.stock != nil {
		t.CloseStock(p.stock)
		p.stock = nil
	}
}

// exit is where a request leaves: a proxy and, if that rotates, one of its vendor's exits.
type exit struct {
	proxy  *proxy
	vendor *vendorExit
}

// ExitName returns the name of the vendor's exit, or "" unless the proxy rotates.
func (e exit) ExitName() string {
	if e.vendor == nil {
		return ""
	}
	return e.vendor.Name
}

// id is equal for exits that a site cannot tell apart.
func (e exit) id() string { return cmp.Or(e.ExitName(), e.proxy.spec.ID) }

// current reports whether e fits its proxy, which may have begun or ceased to rotate, or changed the form of its IDs.
func (e exit) current() bool {
	if e.vendor == nil {
		return e.proxy.spec.Rotating == nil
	}
	return e.proxy.rotation().Has(e.vendor.Exit)
}

// currentSpec returns the state of the proxy, with the credentials of e.
func (e exit) currentSpec() *spec {
	id, base := e.vendor, e.proxy.spec
	if id == nil || base.Rotating == nil {
		return base
	}
	if id.base != base {
		s := *base
		s.Upstream = base.Rotating.Finish(base.Upstream, id.Exit)
		s.authorization = s.Upstream.Authorization()
		id.base = base
		id.spec = &s
	}
	return id.spec
}
