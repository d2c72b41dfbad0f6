package exits_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

func TestSpentBudget_CutsATryUnlessItsFeeCoversTheRest(t *testing.T) {
	for name, c := range map[string]struct {
		traffic trait
		measure budget.Measure
		pays    bool
		wantCut bool
	}{
		"a page that is paid for":             {traffic: ownGroup, measure: budget.Cost, pays: true},
		"a page that is not paid for yet":     {traffic: ownGroup, measure: budget.Cost, wantCut: true},
		"a vendor that bills the traffic too": {traffic: pricedPerGB, measure: budget.Cost, pays: true, wantCut: true},
		"a Budget for the volume":             {traffic: ownGroup, measure: budget.Bytes, pays: true, wantCut: true},
	} {
		story(t, name, func(g *gateway) {
			g.set("api", budgeted, pricedPerRequest, c.traffic)
			g.setBudget(c.measure, 1_000_000)
			try := g.page(worthPaying).gets("api").try
			if c.pays {
				exits.FeeOf(try).Reserve()
			}
			g.exits.EnforceBudgets()
			expect(g, "cut while the Budget lasts", try.WasCut(), false)
			g.setBudget(c.measure, 0)
			g.exits.EnforceBudgets()
			expect(g, "cut once it is spent", try.WasCut(), c.wantCut)
		})
	}
}

func TestPricePerRequest_IsPaidOnlyWhereItIsAllowed(t *testing.T) {
	ifOnlyChoice := paying(exits.PayIfOnlyChoice)
	story(t, "is paid for a lesser request only once no other exit can take it", func(g *gateway) {
		g.set("a")
		g.set("api", pricedPerRequest)
		g.load("a", 1)
		g.page(ifOnlyChoice).gets("a")
		g.ban("a")
		g.page(ifOnlyChoice).gets("api")
	})

	story(t, "is paid for a lesser request if the site refuses the other exits", func(g *gateway) {
		g.set("a")
		g.set("api", pricedPerRequest, ownGroup)
		g.refuses("a")
		g.page(ifOnlyChoice).gets("api")
	})

	story(t, "is never paid twice for one page by a second try", func(g *gateway) {
		g.set("api api2", pricedPerRequest)
		g.load("api2", 1)
		expect(g, "the second try", g.page(worthPaying).gets("api").second(), "")
	})

	story(t, "is named as the reason why a tunnel gets no exit", func(g *gateway) {
		g.set("api", pricedPerRequest)
		g.operatorRefuses(gatewayapi.NothingMatches)
		g.tunnel().isRefused(exits.PricedPerRequest)
		expect(g, "such proxies are asked for", g.lastCall().PerRequest, false)
		g.page(worthPaying).gets("api").fails(exits.BlameSite).isRefused(exits.NothingMatches)
	})

	story(t, "is mentioned to the operator only if a proxy has one", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.page(worthPaying).gets("a")
		expect(g, "asked for without such a proxy", g.lastCall().PerRequest, false)
		g.set("api", capped, pricedPerRequest)
		g.page(worthPaying).gets("a")
		expect(g, "asked for with such a proxy", g.lastCall().PerRequest, true)
	})

	story(t, "that a proxy gets later closes only its tunnels", func(g *gateway) {
		g.set("a b")
		tunnel := g.tunnel(via("a")).gets("a")
		inspected := g.page(via("a")).gets("a")
		plainHTTP := g.tunnel(via("a"), worthPaying).gets("a")
		elsewhere := g.tunnel(via("b")).gets("b")
		g.set("a", pricedPerRequest)
		expect(g, "the tunnel is cut", tunnel.try.WasCut(), true)
		expect(g, "the page is cut", inspected.try.WasCut(), false)
		expect(g, "the plain request is cut", plainHTTP.try.WasCut(), false)
		expect(g, "another proxy's tunnel is cut", elsewhere.try.WasCut(), false)
	})
}

func TestBudget_IsNamedInARefusal(t *testing.T) {
	story(t, "at once while the operator is away, unless another proxy may come free", func(g *gateway) {
		g.set("paid", budgeted)
		g.spendBudget()
		g.exits.Disconnected()
		g.tunnel().isRefused(exits.OverBudget)
		g.set("a", capped)
		g.exits.Disconnected()
		g.tunnel().isRefusedAfter(exits.NotReady, wait)
	})

	story(t, "if it pauses the probes of the only proxy", func(g *gateway) {
		g.set("paid", budgeted, unhealthy)
		g.spendBudget()
		g.tunnel().needs(noWait).isRefused(exits.OverBudget)
		g.set("a", capped)
		g.tunnel().needs(noWait).isRefused(exits.NothingFree)
	})

	story(t, "but not if the unavailable proxy only lacks an allowance", func(g *gateway) {
		g.set("paid", budgeted, unhealthy)
		g.publishBudget(budget.Bytes)
		g.tunnel().needs(noWait).isRefused(exits.NothingFree)
	})

	story(t, "if the site has blocked the free group", func(g *gateway) {
		g.set("a")
		g.set("paid", budgeted, tier(1))
		g.refuses("a")
		g.spendBudget()
		g.page().isRefused(exits.OverBudget)
	})

	story(t, "but not if the free group is only paused", func(g *gateway) {
		g.set("a")
		g.set("paid", budgeted, tier(1))
		g.spendBudget()
		g.pauses("a", 5*time.Second)
		g.page().getsAfter("a", 5*time.Second)
	})

	story(t, "but not if it has refilled during the call to the operator", func(g *gateway) {
		g.set("paid", budgeted)
		g.spendBudget()
		g.operatorRefuses(gatewayapi.NothingMatches)
		g.scriptOperator(func(o *operator) { o.takes = time.Second })
		g.after(time.Second/2, func() { g.setBudget(budget.Bytes, 1_000_000) })
		g.tunnel().getsAfter("paid", time.Second)
	})

	story(t, "but not if it covers none of the request's proxies", func(g *gateway) {
		g.set("paid", budgeted)
		g.spendBudget()
		g.operatorRefuses(gatewayapi.NothingMatches)
		g.tunnel(via("unknown")).isRefused(exits.NothingMatches)
	})
}

func TestBudget_MovesASessionOrALoginOnlyOnceItIsSpent(t *testing.T) {
	begin := func(g *gateway, kind option) *request {
		g.set("paid", budgeted)
		g.operatorLeases("paid")
		first := g.page(kind).gets("paid").isServed()
		g.set("a")
		g.operatorLeases("a")
		return first
	}

	fundSoon := func(g *gateway) {
		g.publishBudget(budget.Bytes)
		g.after(time.Second, func() { g.setBudget(budget.Bytes, 1_000_000) })
	}

	story(t, "a session leaves a spent Budget", func(g *gateway) {
		begin(g, inSession)
		g.spendBudget()
		expect(g, "the cause", g.page(inSession).gets("a").search.Moved(), gatewayapi.MovedBudget)
	})

	story(t, "a strict session is refused instead", func(g *gateway) {
		begin(g, inStrictSession)
		g.spendBudget()
		g.page(inStrictSession).isRefused(exits.OverBudget)
	})

	story(t, "a session waits for an allowance", func(g *gateway) {
		begin(g, inSession)
		fundSoon(g)
		g.page(inSession).getsAfter("paid", time.Second)
	})

	story(t, "a login leaves a spent Budget", func(g *gateway) {
		login := begin(g, plain).login()
		g.spendBudget()
		g.page(following(login)).gets("a")
	})

	story(t, "a login waits for an allowance", func(g *gateway) {
		login := begin(g, plain).login()
		fundSoon(g)
		g.page(following(login)).getsAfter("paid", time.Second)
	})
}

func TestHigherTier_IsUsedOnlyIfTheLowerIsNotWorthWaitingFor(t *testing.T) {
	tiers := func(name string, events func(*gateway)) {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.set("dear", tier(1))
			events(g)
		})
	}
	tiers("a short pause is waited for", func(g *gateway) {
		g.pauses("a", 5*time.Second)
		g.page().getsAfter("a", 5*time.Second)
	})

	tiers("a control request is waited for", func(g *gateway) {
		g.serves("a")
		g.suspects("a")
		g.page().getsAfter("a", controlTime)
	})

	tiers("a long pause moves pages up, but no images and no parts of other sites", func(g *gateway) {
		g.pauses("a", time.Minute)
		g.page().gets("dear")
		g.page(image).isRefused(exits.Paused)
		g.page(bestEffort).isRefused(exits.Paused)
		g.tunnel().gets("a")
	})

	tiers("a blocked group moves pages and tunnels up", func(g *gateway) {
		g.refuses("a")
		g.page().gets("dear")
		g.tunnel().gets("dear")
		g.ban("dear")
		g.tunnel().gets("a")
	})

	tiers("a capped proxy is asked for, unless the operator is away", func(g *gateway) {
		g.set("a", capped)
		g.operatorLeases("a")
		g.page().gets("a")
		g.exits.Disconnected()
		g.page().gets("dear")
	})

	tiers("a cooldown moves requests up", func(g *gateway) {
		g.coolDown("a", shop)
		g.page().gets("dear")
	})

	tiers("a single failure does not, but repeated failures do", func(g *gateway) {
		g.tunnel().gets("a").fails(exits.BlameProxy)
		g.tunnel().gets("a").ends(exits.Conclusion{})
		g.pass(time.Minute)
		g.tunnel().gets("a").fails(exits.BlameProxy)
		g.tunnel().gets("dear")
	})

	tiers("a Site's maxTier forbids it", func(g *gateway) {
		g.setSite(site.Spec{BarredTiers: policy.Above(0)})
		g.ban("a")
		g.operatorRefuses(gatewayapi.NothingMatches)
		g.page().isRefused(exits.AboveMaxTier)
	})
}

func TestAssessment_OffersAHigherTierOnlyIfTheRequestCouldUseIt(t *testing.T) {
	for name, c := range map[string]struct {
		kind    option
		prepare func(*gateway)
		want    bool
	}{
		"a page":                        {plain, func(*gateway) {}, true},
		"a paused exit":                 {plain, func(g *gateway) { g.pauses("dear", time.Minute) }, true},
		"a session":                     {inSession, func(*gateway) {}, false},
		"an image":                      {image, func(*gateway) {}, false},
		"a part of another site's page": {bestEffort, func(*gateway) {}, false},
		"a spent Budget":                {plain, (*gateway).spendBudget, false},
		"a banned exit":                 {plain, func(g *gateway) { g.ban("dear") }, false},
		"a blocked group":               {plain, func(g *gateway) { g.refuses("dear") }, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.set("dear", tier(1), budgeted)
			g.operatorLeases("a")
			c.prepare(g)
			expect(g, "HasDearer", g.page(c.kind).gets("a").receives(forbidden).findings.HasDearer, c.want)
		})
	}
}

// The operator buys members for a pool because of this count.
func TestDemand_CountsOnlyRequestsThatALowerTierCouldServe(t *testing.T) {
	for name, c := range map[string]struct {
		send func(*gateway)
		want int
	}{
		"a page that has moved up":                  {func(g *gateway) { g.page().needs(aboveTier0).gets("dear") }, 1},
		"a page in tier 0":                          {func(g *gateway) { g.page().gets("a") }, 0},
		"a pinned page":                             {func(g *gateway) { g.page(pinned("dear")).gets("dear") }, 0},
		"a lease, which the operator counts itself": {func(g *gateway) { g.page(inSession).gets("dear") }, 0},
		"a URL that tier 0 has found forbidden": {func(g *gateway) {
			g.page().needs(func(n *exits.Need) { n.Tiers = exits.Tiers{Floor: 1, Extra: policy.Only(1)} }).gets("dear")
		}, 0},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.set("dear", tier(1))
			g.operatorLeases("dear")
			c.send(g)
			expect(g, "the rows of MovedUp", len(g.report().MovedUp), c.want)
		})
	}
}

func TestIdleConnection_IsKeptOnlyIfItsProxyMayStillBeUsedWithoutALease(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*gateway, *exits.Try)
		kept   bool
	}{
		"nothing has changed":  {func(*gateway, *exits.Try) {}, true},
		"the try was cut":      {func(_ *gateway, try *exits.Try) { try.Cut() }, false},
		"the proxy is capped":  {func(g *gateway, _ *exits.Try) { g.set("a", budgeted, capped) }, false},
		"the proxy drains":     {func(g *gateway, _ *exits.Try) { g.set("a", budgeted, draining) }, false},
		"the proxy is removed": {func(g *gateway, _ *exits.Try) { g.remove("a") }, false},
		"the response has spent the Budget": {
			func(_ *gateway, try *exits.Try) { try.Attach(&stream{bytes: 2000}) }, false,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", budgeted)
			g.setBudget(budget.Bytes, 1000)
			try := g.page().gets("a").try
			c.change(g, try)
			expect(g, "kept", try.Detach(func() {}), c.kept)
		})
	}
}
