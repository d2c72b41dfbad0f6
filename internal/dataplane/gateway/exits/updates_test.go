package exits_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
)

// idleTunnel opens a tunnel through a proxy, and lets it carry one request and its response.
func (g *gateway) idleTunnel(name string) *exits.Try {
	try := g.tunnel(via(name)).gets(name).opens().try
	try.Moved(100, 0)
	try.Moved(0, 100)
	return try
}

func (g *gateway) denyHost(host string) {
	g.setLogin(func(l *gatewayapi.Login) { l.Hosts = &hostlist.List{Deny: []string{host}} })
}

func TestUpdate_ClosesWhatItNoLongerAllows(t *testing.T) {
	for name, c := range map[string]struct {
		update func(*gateway)
		// The tunnel has had a response, and the page has not.
		tunnelCut, pageCut bool
	}{
		"a new attribute": {func(g *gateway) { g.set("a", budgeted) }, false, false},
		"a ban":           {func(g *gateway) { g.ban("a") }, true, false},
		"a failed probe":  {func(g *gateway) { g.set("a", unhealthy) }, false, true},
		"a narrowed password": {func(g *gateway) {
			g.setLogin(func(l *gatewayapi.Login) { l.Principal.Namespaces = []string{"other"} })
		}, true, true},
		"a first host list, by which no server name was checked": {
			func(g *gateway) { g.denyHost("other.test") }, true, false,
		},
		"a host list without the site": {func(g *gateway) { g.denyHost(shop) }, true, true},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			tunnel, inspected := g.idleTunnel("a"), g.page().gets("a").try
			c.update(g)
			expect(g, "the tunnel is cut", tunnel.WasCut(), c.tunnelCut)
			expect(g, "the page is cut", inspected.WasCut(), c.pageCut)
		})
	}

	story(t, "a host list without the server name of a tunnel", func(g *gateway) {
		g.set("a")
		g.denyHost("other.test")
		named, unnamed := g.idleTunnel("a"), g.idleTunnel("a")
		named.AllowsServerName("cdn.test")
		g.denyHost("ads.test")
		expect(g, "cut while its name is allowed", named.WasCut(), false)
		g.denyHost("cdn.test")
		expect(g, "cut once its name is denied", named.WasCut(), true)
		expect(g, "a tunnel without a name is cut", unnamed.WasCut(), false)
	})

	story(t, "a banned ID of a vendor", func(g *gateway) {
		g.set("v", vendor)
		tunnel := g.idleTunnel("v")
		g.apply(gatewayapi.Update{
			Spent: []gatewayapi.SpentExit{{Name: tunnel.ExitName(), Principal: exitstest.Principal, Banned: true}},
		})
		expect(g, "cut", tunnel.WasCut(), true)
	})
}

func TestRateLimit_ClosesATunnelOnlyBetweenTwoRequests(t *testing.T) {
	const quiet = 250 * time.Millisecond
	limited := func(name string, events func(*gateway, *exits.Try)) {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.pass(time.Second)
			events(g, g.idleTunnel("a"))
		})
	}

	isAcknowledged := func(g *gateway) bool { return g.report().Version == g.version }
	limited("once it is quiet, and only then is the update acknowledged", func(g *gateway, tunnel *exits.Try) {
		g.coolDown("a", shop)
		expect(g, "acknowledged at once", isAcknowledged(g), false)
		expect(g, "cut at once", tunnel.WasCut(), false)
		g.pass(quiet)
		expect(g, "cut", tunnel.WasCut(), true)
		expect(g, "acknowledged", isAcknowledged(g), true)
	})

	limited("not while its client waits for a response", func(g *gateway, tunnel *exits.Try) {
		tunnel.Moved(100, 0)
		g.coolDown("a", shop)
		expect(g, "acknowledged at once", isAcknowledged(g), true)
		g.pass(time.Second)
		g.report()
		expect(g, "cut", tunnel.WasCut(), false)
	})

	limited("or once its client keeps sending", func(g *gateway, tunnel *exits.Try) {
		tunnel.Moved(100, 0)
		g.coolDown("a", shop)
		g.pass(time.Second)
		tunnel.Moved(100, 0)
		g.report()
		expect(g, "cut", tunnel.WasCut(), true)
	})

	limited("not after the cooldown has run out", func(g *gateway, tunnel *exits.Try) {
		g.apply(gatewayapi.Update{Cooldowns: []gatewayapi.Cooldown{{Owner: "a", Target: shop, Left: 100}}})
		g.pass(quiet)
		expect(g, "cut", tunnel.WasCut(), false)
	})

	limited("and delays the acknowledgement of no other update", func(g *gateway, tunnel *exits.Try) {
		tunnel.Moved(100, 0)
		g.coolDown("a", shop)
		tunnel.Moved(0, 100)
		g.apply(gatewayapi.Update{
			Cooldowns: []gatewayapi.Cooldown{{Owner: "b", Banned: true, Left: 1000}, {Owner: "c"}},
		})
		expect(g, "acknowledged", isAcknowledged(g), true)
	})

	story(t, "not while it is connecting", func(g *gateway) {
		g.set("a")
		g.pass(time.Second)
		try := g.tunnel().gets("a").try
		g.coolDown("a", shop)
		g.report()
		expect(g, "cut", try.WasCut(), false)
	})

	story(t, "also on the ID of a vendor", func(g *gateway) {
		g.set("v", vendor)
		tunnel := g.idleTunnel("v")
		g.apply(gatewayapi.Update{
			Spent: []gatewayapi.SpentExit{{Name: tunnel.ExitName(), Principal: exitstest.Principal}},
		})
		expect(g, "acknowledged at once", isAcknowledged(g), false)
		g.pass(quiet)
		expect(g, "cut", tunnel.WasCut(), true)
	})
}

func TestPromptReport_IsSentOnlyWithWhatIsAwaited(t *testing.T) {
	prompt := func(g *gateway) (r gatewayapi.Report) {
		g.exits.Report(&r, exits.Prompt)
		return r
	}

	story(t, "is due when a drain or a client waits for it", func(g *gateway) {
		g.set("a b")
		expect(g, "due after a new proxy", len(g.reportDue), 0)
		g.ban("a")
		expect(g, "due after a ban", len(g.reportDue), 1)
		<-g.reportDue
		g.set("b", draining)
		expect(g, "due after a drain", len(g.reportDue), 1)
	})

	story(t, "counts connections only once after a drain has begun", func(g *gateway) {
		g.set("a")
		g.load("a", 1)
		expect(g, "the connections before the drain", prompt(g).Open == nil, true)
		g.set("a", draining)
		g.set("b")
		expect(g, "the connections after it", prompt(g).Open["a"], 1)
		expect(g, "the next is uncounted", prompt(g).Uncounted, true)
		expect(g, "the connections in a regular report", g.report().Open["a"], 1)
	})
}

func TestUpdate_WakesAWaitingRequest(t *testing.T) {
	for name, c := range map[string]struct{ hinder, release func(*gateway) }{
		"a new proxy": {func(g *gateway) { g.remove("a") }, func(g *gateway) { g.set("a") }},
		"the end of a cooldown": {
			func(g *gateway) { g.ban("a") },
			func(g *gateway) {
				g.apply(gatewayapi.Update{Cooldowns: []gatewayapi.Cooldown{{Owner: "a", Target: shop}}})
			},
		},
		"a higher maxTier": {
			func(g *gateway) { g.set("a", tier(1)); g.setSite(site.Spec{BarredTiers: policy.Above(0)}) },
			func(g *gateway) { g.setSite(site.Spec{}) },
		},
		"a wider password": {
			func(g *gateway) { g.setLogin(func(l *gatewayapi.Login) { l.Principal.Namespaces = []string{"other"} }) },
			func(g *gateway) { g.setLogin(func(*gatewayapi.Login) {}) },
		},
	} {
		story(t, name, func(g *gateway) {
			const soon = 10 * time.Millisecond
			g.set("a")
			c.hinder(g)
			g.exits.Disconnected()
			g.after(soon, func() { c.release(g) })
			began := time.Now()
			g.tunnel().gets("a")
			expect(g, "the wait", time.Since(began), soon)
		})
	}
}

// Some proxies accept every CONNECT and relay nothing.
func TestTunnelWithoutAResponse_CountsAgainstItsProxy(t *testing.T) {
	for name, c := range map[string]struct {
		use  func(*request)
		next string
	}{
		"if its client has sent something": {func(r *request) { r.opens().try.Moved(100, 0) }, "b"},
		"not if its client has been quiet": {func(r *request) { r.opens() }, "a"},
		"not if it has never opened":       {func(r *request) { r.try.Moved(100, 0) }, "a"},
		"not after an earlier response": {
			func(r *request) { r.opens().try.Moved(0, 100); r.try.Moved(100, 0) }, "a",
		},
		"not if the gateway has cut it": {func(r *request) { r.opens().try.Moved(100, 0); r.try.Cut() }, "a"},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.load("b", 1)
			r := g.tunnel().gets("a")
			c.use(r)
			r.ends(exits.Conclusion{})
			g.tunnel().gets(c.next)
		})
	}
}

func TestProxy_IsReportedAsWorkingOnlyForDataFromASite(t *testing.T) {
	story(t, "not for its own error page, and not for an idle tunnel", func(g *gateway) {
		g.set("a")
		r := g.tunnel().gets("a")
		r.try.Received()
		g.exits.Meter()
		expect(g, "the working proxies before the site is reached", len(g.report().Working), 0)
		r.opens()
		expect(g, "the working proxies after that", len(g.report().Working), 1)
		g.exits.Meter()
		expect(g, "the working proxies without new data", len(g.report().Working), 0)
	})
}
