package exits_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	shop = exitstest.Host
	// wait is how long the requests of a story may wait, and controlTime how long its control
	// requests take.
	wait, controlTime = 10 * time.Second, 2 * time.Second
	maxSessions       = 3
)

// gateway is a Manager in simulated time. A story plays its operator, its sites and package retry.
type gateway struct {
	*testing.T
	exits     *exits.Manager
	sites     site.Holder
	usage     *accounting.Usage
	budgets   *accounting.Budgets
	pacing    *pacing.Queue
	reportDue timing.Signal
	running   sync.WaitGroup
	// crawlDelay is the Crawl-delay of every robots.txt.
	crawlDelay time.Duration
	// clientStopping says that the crawler has been told to stop.
	clientStopping atomic.Bool
	// pages counts the requests, so that each has its own URL.
	pages int

	mu       sync.Mutex
	version  uint64
	proxies  map[string]gatewayapi.Proxy
	operator operator
	// controlResults has what control requests get through each proxy. The default is a page.
	controlResults map[string]exits.ControlResult
	controls       []exits.ControlRequest
}

// story runs events as a subtest, with a gateway that has no proxy yet.
func story(t *testing.T, name string, events func(g *gateway)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g := newGateway(t)
			g.running.Go(func() { g.pacing.Run(t.Context()) })
			t.Cleanup(g.running.Wait)
			events(g)
		})
	})
}

func newGateway(t *testing.T) *gateway {
	never := func() bool { return false }
	g := &gateway{
		T: t, usage: accounting.NewUsage(never), budgets: accounting.NewBudgets(""), reportDue: timing.NewSignal(),
		proxies: map[string]gatewayapi.Proxy{}, controlResults: map[string]exits.ControlResult{},
	}
	g.pacing = pacing.New(pacing.Options{Sites: &g.sites, Shared: never, Clock: clock.RealClock{}})
	g.exits = exits.New(exits.Options{
		Lease: g.lease, Transport: transport.New(transport.Options{}),
		Pacing: g.pacing, Usage: g.usage, Budgets: g.budgets, Sites: &g.sites,
		CrawlDelay: func(string, string) time.Duration { return g.crawlDelay },
		MayRefetch: func(_, _, _ string) bool { return true },
		ReportDue:  g.reportDue, MaxStale: time.Hour, Patience: 5 * time.Second,
		MaxSessions: maxSessions, Seed: 1, Clock: clock.RealClock{},
		ClientStopping: g.clientStopping.Load,
	})

	g.setLogin(func(*gatewayapi.Login) {})
	return g
}

func expect[T comparable](g *gateway, what string, got, want T) {
	g.Helper()
	if got != want {
		g.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// pass lets simulated time pass.
func (g *gateway) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// after schedules an event, usually for a time at which a request waits.
func (g *gateway) after(d time.Duration, event func()) {
	g.running.Go(func() {
		<-time.After(d)
		event()
	})
}

func (g *gateway) apply(u gatewayapi.Update) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.version++
	u.Epoch = "1"
	u.Version = g.version
	for _, p := range u.Proxies {
		g.proxies[p.Name] = p
	}
	g.exits.Apply(&u, false)
}

func (g *gateway) report() (r gatewayapi.Report) {
	g.exits.Report(&r, exits.Regular)
	return r
}

func (g *gateway) setLogin(change func(*gatewayapi.Login)) {
	login := gatewayapi.Login{
		Digest: exitstest.Client().Password, Principal: gatewayapi.Principal{Name: exitstest.Principal},
	}
	change(&login)
	g.apply(gatewayapi.Update{
		Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{login}, Cooldown: gatewayapi.MillisOf(time.Hour)},
	})
}

// setSite makes spec the only Site. It is for each host on its own, unless it names its hosts.
func (g *gateway) setSite(spec site.Spec) {
	spec.Namespace = exitstest.Namespace
	spec.Name = "shop"
	if spec.Hosts == nil {
		spec.Hosts = []string{site.AnyHost}
	}
	g.sites.Set(site.NewIndex([]*site.Spec{&spec}))
	g.apply(gatewayapi.Update{Sites: &gatewayapi.Sites{}})
}

// trait is how a proxy differs from a free, uncapped member of a pool in tier 0.
type trait func(*gatewayapi.Proxy)

func capped(p *gatewayapi.Proxy)           { p.Capped = true }
func listed(p *gatewayapi.Proxy)           { p.Group = gatewayapi.SourceGroup + "list" }
func ownGroup(p *gatewayapi.Proxy)         { p.Group = p.Name }
func cordoned(p *gatewayapi.Proxy)         { p.Available = false }
func draining(p *gatewayapi.Proxy)         { p.Available, p.Serving = false, false }
func unhealthy(p *gatewayapi.Proxy)        { p.Available, p.Serving, p.Unhealthy = false, false, true }
func replaced(p *gatewayapi.Proxy)         { p.ID += "2" }
func withIPv6(p *gatewayapi.Proxy)         { p.Exits = []string{"2001:db8::1"} }
func pricedPerGB(p *gatewayapi.Proxy)      { p.PerGB = 1_000_000 }
func pricedPerRequest(p *gatewayapi.Proxy) { p.PerRequest = 1000 }
func budgeted(p *gatewayapi.Proxy)         { p.Attributes["budget"] = "yes" }
func otherNamespace(p *gatewayapi.Proxy)   { p.Namespace = "other" }

func vendor(p *gatewayapi.Proxy) {
	p.Group = p.Name
	p.Rotating = &rotating.Spec{IDs: rotating.IDs{Count: 1000, Base: 10}, MaxAgeSeconds: 60}
}

func tier(n policy.Tier) trait {
	return func(p *gatewayapi.Proxy) {
		p.Tier = n
		p.Group += fmt.Sprint(n)
	}
}

func fullName(name string) string { return exitstest.Namespace + "/" + name }

func shortName(try *exits.Try) string { return strings.TrimPrefix(try.Proxy().Name, fullName("")) }

// set adds or changes the proxies with those names, which spaces separate.
func (g *gateway) set(names string, traits ...trait) {
	var u gatewayapi.Update
	for name := range strings.FieldsSeq(names) {
		p := exitstest.Proxy(name)
		p.Attributes = map[string]string{"name": name}
		for _, apply := range traits {
			apply(&p)
		}
		u.Proxies = append(u.Proxies, p)
	}
	g.apply(u)
}

func (g *gateway) remove(name string) { g.apply(gatewayapi.Update{Removed: []string{fullName(name)}}) }

// coolDown gives a proxy the cooldown of a rate limit for an hour. An empty host stands for all hosts.
func (g *gateway) coolDown(name, host string) {
	g.apply(gatewayapi.Update{
		Cooldowns: []gatewayapi.Cooldown{{Owner: name, Target: host, Left: gatewayapi.MillisOf(time.Hour)}},
	})
}

// ban is like coolDown, but gives the proxy the cooldown of a ban at the shop.
func (g *gateway) ban(name string) {
	g.apply(gatewayapi.Update{Cooldowns: []gatewayapi.Cooldown{
		{Owner: name, Target: shop, Banned: true, Left: gatewayapi.MillisOf(time.Hour)},
	}})
}

// load opens n tunnels through a proxy, so that requests prefer the other proxies.
func (g *gateway) load(name string, n int) {
	for range n {
		g.tunnel(via(name), at("other.test"), worthPaying).gets(name)
	}
}

// publishBudget covers the budgeted proxies with a Budget, for which the gateway has no allowance yet.
func (g *gateway) publishBudget(measure budget.Measure) {
	spec := &budget.Spec{
		ID: "budget", Namespace: exitstest.Namespace,
		Selector: map[string]string{"budget": "yes"}, Measure: measure, Limit: 1 << 40,
	}
	g.apply(gatewayapi.Update{Budgets: &budget.Set{All: []*budget.Spec{spec}}})
}

// setBudget calls publishBudget, and then grants the gateway all that is left of the Budget.
func (g *gateway) setBudget(measure budget.Measure, left int64) {
	g.publishBudget(measure)
	now := time.Now()
	g.budgets.Fund(g.budgets.Spending(false, now),
		map[string]budget.Allowance{"budget": {Measure: measure, Left: left, Reserve: left}}, now)
	g.exits.ReviewBudgets()
}

func (g *gateway) spendBudget() { g.setBudget(budget.Bytes, 0) }

// operator is the script by which the operator responds to calls for leases. By default, all of its
// proxies are busy.
type operator struct {
	response gatewayapi.LeaseResponse
	err      error
	takes    time.Duration
	calls    []gatewayapi.LeaseRequest
}

func (g *gateway) scriptOperator(change func(*operator)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.operator)
}

func (g *gateway) operatorLeases(name string) {
	g.scriptOperator(func(o *operator) { o.response = gatewayapi.LeaseResponse{Name: fullName(name)} })
}

func (g *gateway) operatorRefuses(refusal gatewayapi.Refusal) {
	g.scriptOperator(func(o *operator) { o.response = gatewayapi.LeaseResponse{Refusal: refusal} })
}

func (g *gateway) leaseCalls() []gatewayapi.LeaseRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.operator.calls
}

func (g *gateway) lastCall() gatewayapi.LeaseRequest {
	g.Helper()
	calls := g.leaseCalls()
	if len(calls) == 0 {
		g.Fatal("the operator has not been asked for a lease")
	}
	return calls[len(calls)-1]
}

func (g *gateway) lease(ctx context.Context, req *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error) {
	resp, takes, err := g.respondTo(req)
	select {
	case <-time.After(max(takes, time.Millisecond)):
		return &resp, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (g *gateway) respondTo(req *gatewayapi.LeaseRequest) (_ gatewayapi.LeaseResponse, takes time.Duration, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	o := &g.operator
	o.calls = append(o.calls, *req)
	resp := o.response
	if o.err != nil || resp.Refusal != "" {
		return resp, o.takes, o.err
	}
	if resp.Name == "" {
		return gatewayapi.LeaseResponse{Refusal: gatewayapi.NothingFree}, req.Wait.Duration(), nil
	}

	p := g.proxies[resp.Name]
	resp.Epoch = "1"
	resp.ID = fmt.Sprint("lease-", len(o.calls))
	resp.Proxy = p.ID
	resp.Valid = req.TTL
	if p.Capped {
		resp.Valid = gatewayapi.MillisOf(gatewayapi.CappedValidity)
	}

	if p.Rotating != nil && req.Session != "" {
		resp.Exit = &gatewayapi.VendorExit{
			Exit: p.Rotating.NewExit(uint64(len(o.calls))), Left: gatewayapi.MillisOf(p.Rotating.MaxAge()),
		}
	}
	return resp, o.takes, nil
}
