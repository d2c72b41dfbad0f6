package lease

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func inPool(pool string) func(*fleet.Proxy) { return func(p *fleet.Proxy) { p.Pool = pool } }

// withSites gives the fixture's namespace a Site with two hosts and one for all other hosts, and
// another namespace a Site of its own.
func withSites(o *Options) {
	index := site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.example", "cdn.example"}, CooldownSeconds: 1800},
		{Namespace: "ns", Name: "rest", Hosts: []string{site.AnyHost}, CooldownSeconds: 120},
		{Namespace: "elsewhere", Name: "news", Hosts: []string{"news.example", "blog.example"}, CooldownSeconds: 7200},
	})
	o.Sites = func() *site.Index { return index }
}

func (f *fixture) reportGateway(t *testing.T, r GatewayReport) {
	t.Helper()
	_, err := f.ledger.ReportGateway(t.Context(), r)
	wantErr(t, "ReportGateway", err, nil)
}

// next returns the name of the proxy that req gets, and gives the lease back.
func (f *fixture) next(t *testing.T, req Request) string {
	t.Helper()
	l := f.acquire(t, req)
	wantErr(t, "Release", f.ledger.Release(l.ID, l.Principal), nil)
	return l.Proxy.Key.Name
}

var ownBlocked = []Block{{Group: fleet.GroupWithID("ns", "pool/own"), Host: "www.shop.example", Principal: "crawler"}}

func TestABlockedGroupIsSkippedOnlyForItsSiteAndOnlyIfAnotherProxyIsFree(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withSites)
	for i := range 200 { // more than the picker examines without a ranking
		f.put(fmt.Sprintf("own-%03d", i), inPool("own"))
	}
	f.put("vendor", withCap(1))
	f.latency("vendor", time.Second)
	session := ask("shop.example")
	session.Session.ID = "earlier"
	earlier := f.acquire(t, session)
	f.reportGateway(t, GatewayReport{Gateway: "g", Blocked: ownBlocked})

	german := ask("shop.example")
	german.Selector = map[string]string{"country": "de"}
	forSite := ask("images.example")
	forSite.Gateway, forSite.Session = "g", Session{ID: "new", Target: "shop.example"}
	for what, c := range map[string]struct {
		req  Request
		want string
	}{
		"the site":                 {ask("shop.example"), "vendor"},
		"another host of the Site": {ask("cdn.example"), "vendor"},
		"a selector":               {german, "vendor"},
		"another site":             {ask("news.example"), "own-001"},
		"no site":                  {ask(""), "own-001"},
	} {
		if got := f.next(t, c.req); got != c.want {
			t.Errorf("a lease for %s got %s, want %s", what, got, c.want)
		}
	}
	if got := f.acquire(t, session); got.ID != earlier.ID {
		t.Errorf("the earlier session has moved to %s", got.Proxy.Key)
	}
	if got := f.acquire(t, forSite); got.Proxy.Key.Name != "vendor" {
		t.Errorf("a new session for the site got %s", got.Proxy.Key)
	}
	if got := f.next(t, ask("shop.example")); got != "own-001" {
		t.Errorf("while the other proxy is full, a lease got %s", got)
	}
}

func TestABlockLastsWhileAGatewayReportsIt(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		then    GatewayReport
		after   time.Duration
		remains bool
	}{
		"an uncounted report":      {then: GatewayReport{Gateway: "g", Uncounted: true}, remains: true},
		"another gateway's report": {then: GatewayReport{Gateway: "h"}, after: GatewaySilence, remains: true},
		"silence":                  {then: GatewayReport{Gateway: "h"}, after: GatewaySilence + time.Second},
		"a report without it":      {then: GatewayReport{Gateway: "g"}},
		"the gateway's exit":       {then: GatewayReport{Gateway: "g", Leaving: true, Blocked: ownBlocked}},
	} {
		f := newFixture(t, withSites)
		f.put("own", inPool("own"))
		f.put("vendor")
		f.reportGateway(t, GatewayReport{Gateway: "g", Blocked: ownBlocked})
		f.reportGateway(t, c.then)
		f.clock.Step(c.after)

		listed := f.ledger.Blocks("", func(*fleet.Proxy) bool { return true })
		if got := f.next(t, ask("shop.example")); (got == "vendor") != c.remains || (len(listed) == 1) != c.remains {
			t.Errorf("after %s, a lease got %s and the blocks are %v", what, got, listed)
		}
	}
}

func TestTheHostsOfASiteShareCooldowns(t *testing.T) {
	t.Parallel()
	told := 0
	f := newFixture(t, withSites, func(o *Options) { o.OnCooldown = func(Cooldown) { told++ } })
	key := f.put("a", func(p *fleet.Proxy) { p.ExitAddress = "192.0.2.1" })
	want := func(after string, bans int, cooldowns string) {
		t.Helper()
		page, _ := f.ledger.Cooldowns(CooldownQuery{Keep: func(*fleet.Proxy) bool { return true }, Limit: 10})
		got := ""
		for _, c := range page {
			got += fmt.Sprintf("%s=%v ", c.Target, c.Until.Sub(epoch))
		}

		if _, uses := f.ledger.Observe(name("pool"), []string{"a"}); got != cooldowns || uses[0].Bans != bans {
			t.Errorf("after %s there are %d bans and %q, want %d and %q", after, uses[0].Bans, got, bans, cooldowns)
		}
	}
	report := func(r Report) { wantErr(t, "ReportProxy", f.ledger.ReportProxy(t.Context(), key, r), nil) }

	f.reportGateway(t, GatewayReport{Gateway: "g", Bans: []GatewayBan{
		{Proxy: name("a"), ID: key.ID(), Host: "www.shop.example"},
		{Proxy: name("a"), ID: key.ID(), Host: "cdn.example"},
	}})
	want("a ban on two hosts", 1, "cdn.example=30m0s shop.example=30m0s ")
	if told != 1 {
		t.Errorf("the usage was told of %d bans", told)
	}
	report(Report{Result: ResultBanned, Target: "news.example"})
	want("a ban on another site", 2, "cdn.example=30m0s news.example=2m0s shop.example=30m0s ")
	wantErr(t, "ClearCooldowns", f.ledger.ClearCooldowns(t.Context(), key, "img.cdn.example"), nil)
	want("an unban of one host", 1, "news.example=2m0s ")
	report(Report{Result: ResultRateLimited, Target: "shop.example", Cooldown: time.Minute})
	report(Report{Result: ResultRateLimited})
	want("reports with a length and without a target", 1,
		"=10m0s cdn.example=1m0s news.example=2m0s shop.example=1m0s ")
}

func TestALateReportCoversTheSiteOnTheSuccessorWithThatExit(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withSites)
	exit := func(p *fleet.Proxy) { p.ExitAddress = "192.0.2.1" }
	f.put("a", exit)
	l := f.acquire(t, ask("shop.example"))
	f.put("a", exit, attempt(2))
	f.report(t, l, "")
	f.refused(t, ask("cdn.example"))
}

func TestOnlyAGatewaysBanIsLiftedAfterARestart(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	defer f.crash()

	key := f.put("a")
	f.start(false)
	bans := []GatewayBan{
		{Proxy: name("a"), ID: key.ID(), Host: "shop.example"},
		{Proxy: name("a"), ID: key.ID(), Host: "news.example"},
	}
	f.reportGateway(t, GatewayReport{Gateway: "g", Bans: bans})
	wantErr(t, "ReportProxy",
		f.ledger.ReportProxy(t.Context(), key, Report{Result: ResultBanned, Target: "news.example"}), nil)
	f.shutDown()
	f.start(false)
	f.reportGateway(t, GatewayReport{Gateway: "g", Lifted: bans})
	f.next(t, ask("shop.example"))
	f.refused(t, ask("news.example"))
}
