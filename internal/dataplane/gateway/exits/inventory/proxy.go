package inventory

import (
	"cmp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// Proxy is one instance of a proxy. It outlives its entry in the view while connections use it.
// Only this package changes its fields, apart from Record. The fields that each pick reads come first,
// because in a long list each further cache line is a cache miss.
type Proxy struct {
	// first is the entry of the proxy in one class. Embedding it saves a cache miss per pick.
	first slot
	// slots is the start of the chain of the proxy's entries in all classes.
	slots *slot
	load  int
	// Tier is a copy of Spec.Tier, which saves a cache miss each time a proxy is picked.
	Tier policy.Tier
	// Capped is a copy of Spec.Capped, which saves a cache miss each time a proxy is picked.
	Capped bool
	// PerRequest says that the Spec has a price per request. This copy saves a cache miss per pick.
	PerRequest bool
	// owners has the keys under which the cooldowns of the proxy and of its exit addresses are stored.
	owners [3]owner
	Spec   *Spec
	// coverage has the Budgets that cover the proxy. It is atomic because it is read while traffic
	// is metered.
	coverage atomic.Pointer[accounting.Coverage]
	// stock has the spare connections to the proxy. It is nil before the first try that could use a
	// spare connection, and after each change of the proxy.
	stock *transport.Stock
	// Record is what the gateway's traffic has shown about the proxy.
	Record judgement.Proxy
	// perGB repeats the price in the Spec. It is atomic because it is read while traffic is metered.
	perGB atomic.Int64
	// Removed says that the operator has removed this proxy, or has replaced it with a new instance.
	Removed bool
	// joined is when the proxy first became available, or zero.
	joined time.Time
	// ids generates the IDs of the exits that the gateway itself makes for a rotating proxy.
	ids rotating.Sequence
}

// Spec is the immutable state of a proxy.
type Spec struct {
	gatewayapi.Proxy
	Authorization string
	// GroupKey has the namespace and the group of the proxy, as in gatewayapi.Usage.
	GroupKey string
	// IPv6 says that the exit address is known, and is an IPv6 address.
	IPv6 bool
}

func newSpec(p gatewayapi.Proxy) *Spec {
	ipv6 := len(p.Exits) > 0 && strings.Contains(p.Exits[0], ":")
	return &Spec{Proxy: p, Authorization: p.Upstream.Authorization(), GroupKey: p.Namespace + "/" + p.Group, IPv6: ipv6}
}

// InPool reports whether the proxy is a member of a pool.
func (s *Spec) InPool() bool { return strings.HasPrefix(s.Group, gatewayapi.PoolGroup) }

// InList reports whether the proxy comes from a proxy list, such as a vendor's.
func (s *Spec) InList() bool { return strings.HasPrefix(s.Group, gatewayapi.SourceGroup) }

// Kind has the properties of a proxy that matter to queries about a whole Class. Such a query
// therefore takes time in proportion to the number of kinds, and not to the number of proxies.
type Kind struct {
	Namespace     string
	Tier          policy.Tier
	Coverage      *accounting.Coverage
	KeepsSessions bool
	Available     bool
	Exhausted     bool
	IPv6          bool
	// PerRequest says that the proxies have a price per request.
	PerRequest bool
}

func (p *Proxy) kind() Kind {
	s := p.Spec
	return Kind{
		Namespace: s.Namespace, Tier: p.Tier, Coverage: p.Coverage(), PerRequest: p.PerRequest,
		KeepsSessions: s.Rotating.KeepsSessions(), Available: s.Available, Exhausted: s.Exhausted != "", IPv6: s.IPv6,
	}
}

// Load counts the open tries through p.
func (p *Proxy) Load() int { return p.load }

// Coverage returns the Budgets that cover p, or nil. Any goroutine may call it at any time.
func (p *Proxy) Coverage() *accounting.Coverage { return p.coverage.Load() }

// PerGB returns the price of the traffic through p. Any goroutine may call it at any time.
func (p *Proxy) PerGB() money.Amount { return money.Amount(p.perGB.Load()) }

// ClosedBudget returns a Budget that keeps payer from using p, or nil.
func (p *Proxy) ClosedBudget(payer accounting.Payer, now time.Time) *accounting.BudgetAccount {
	return p.Coverage().Closed(payer, now)
}

// perConnection describes a proxy that was found to give each connection a new address.
var perConnection = &rotating.Spec{MaxAgeSeconds: 600}

// Rotation returns how p rotates, as its user has declared or as the gateway has found. It returns
// nil for a fixed proxy.
func (p *Proxy) Rotation() *rotating.Spec {
	if p.Spec.Rotating == nil && p.Record.Rotates() {
		return perConnection
	}
	return p.Spec.Rotating
}

// OpenStock returns the spare connections of p, or nil if an unused connection could cost money or
// exceed a cap. A rotating proxy can have a port for each exit, and its vendor bills traffic even
// if no price is set.
func (p *Proxy) OpenStock() *transport.Stock {
	if p.stock != nil {
		return p.stock
	}

	s := p.Spec
	isFree := s.Rotating == nil && s.PerGB == 0 && !p.PerRequest && p.Coverage() == nil
	if isFree && s.Available && !p.Removed && !s.Capped {
		p.stock = transport.NewStock(&s.Upstream)
	}
	return p.stock
}

// closeStock closes the spare connections of p. It must be called after each change of what
// OpenStock depends on. p can be nil.
func (p *Proxy) closeStock(t *transport.Transport) {
	if p != nil && p.stock != nil {
		t.CloseStock(p.stock)
		p.stock = nil
	}
}

// Exit is where a request leaves: a proxy and, if that proxy rotates, one of its vendor's exits.
type Exit struct {
	Proxy  *Proxy
	Vendor *VendorExit
}

// VendorName returns the name of the vendor's exit, or "" unless the proxy rotates.
func (e Exit) VendorName() string {
	if e.Vendor == nil {
		return ""
	}
	return e.Vendor.Name
}

// ID returns a value that is equal for exits that a site cannot tell apart.
func (e Exit) ID() string { return cmp.Or(e.VendorName(), e.Proxy.Spec.ID) }

// IsCurrent reports whether e is still a valid exit of its proxy. The proxy may have begun or
// ceased to rotate, or may have changed the form of its IDs.
func (e Exit) IsCurrent() bool {
	if e.Vendor == nil {
		return e.Proxy.Spec.Rotating == nil
	}
	return e.Proxy.Rotation().Has(e.Vendor.Exit)
}

// CurrentSpec returns the state of the proxy, with the credentials of e.
func (e Exit) CurrentSpec() *Spec {
	id, base := e.Vendor, e.Proxy.Spec
	if id == nil || base.Rotating == nil {
		return base
	}

	if id.base != base {
		s := *base
		s.Upstream = base.Rotating.Finish(base.Upstream, id.Exit)
		s.Authorization = s.Upstream.Authorization()
		id.base = base
		id.spec = &s
	}
	return id.spec
}
