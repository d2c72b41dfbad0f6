package exits_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func totalRate(seconds int64) site.Spec {
	return site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: seconds}}}
}

func ratePerExit(seconds int64) site.Spec {
	return site.Spec{RateLimit: site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: seconds}}}
}

func TestStatedRate_HoldsForEveryKindOfRequest(t *testing.T) {
	for name, kind := range map[string]option{
		"a page": plain, "an image, to which no Crawl-delay applies": image,
		"a part of another site's page": bestEffort,
		"a pinned request":              pinned("a"), "a session": inSession,
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.operatorLeases("a")
			g.setSite(totalRate(3))
			g.serves("a")
			g.page(kind).getsAfter("a", 3*time.Second)
			g.tunnel(kind).getsAfter("a", 3*time.Second)
		})
	}
}

func TestCrawlDelay_PacesPagesAndIsNamedInRefusals(t *testing.T) {
	story(t, "delays pages but not their images", func(g *gateway) {
		g.set("a")
		g.crawlDelay = 3 * time.Second
		g.setSite(site.Spec{Robots: "crawler"})
		g.serves("a")
		expect(g, "the reason", g.page(image).gets("a").search.Reason(), "")
		expect(g, "the reason", g.page().getsAfter("a", 3*time.Second).search.Reason(), exits.RateLimited)
	})

	story(t, "is named in a refusal that it has caused", func(g *gateway) {
		g.set("a")
		g.crawlDelay = time.Minute
		g.setSite(site.Spec{Robots: "crawler"})
		g.serves("a")
		expect(g, "the Crawl-delay", g.page().isRefused(exits.RateLimited).CrawlDelay, time.Minute)
	})

	story(t, "is not named if the Site's own rate refuses the request first", func(g *gateway) {
		g.set("a")
		g.crawlDelay = time.Minute
		spec := totalRate(30)
		spec.Robots = "crawler"
		g.setSite(spec)
		g.serves("a")
		expect(g, "the Crawl-delay", g.page().isRefused(exits.RateLimited).CrawlDelay, 0)
	})

	story(t, "does not move a request to an exit whose stated rate it has not waited for", func(g *gateway) {
		g.set("a b")
		g.crawlDelay = 3 * time.Second
		spec := ratePerExit(60)
		spec.Robots = "crawler"
		g.setSite(spec)
		g.serves("a")
		g.after(time.Second, func() { g.remove("b") })
		g.page().acquire()
		expect(g, "the open tries", len(g.report().Open), 0)
	})
}

// paceAfterLimit has the site or the scope with that key paced, as if it had limited an exit after
// five pages in twenty seconds.
func (g *gateway) paceAfterLimit(key string) {
	now := time.Now()
	limit := blocks.Limit{
		Accepted: 5, Span: 20_000, Pause: 1000, Closed: 1000, Began: now, At: now,
	}
	g.pacing.Learn(blocks.Key{Namespace: exitstest.Namespace, Site: key}, limit)
}

// isPaced has such pages served until one has had to wait, and reports false if ten have not.
func (g *gateway) isPaced(options ...option) bool {
	g.Helper()
	for range 10 {
		r := g.page(options...)
		waited := r.acquire()
		if r.try == nil {
			g.Fatalf("got the refusal %+v", *r.refusal)
		}

		r.isServed()
		if waited > 0 {
			return true
		}
	}
	return false
}

func TestLearnedRate_DelaysOnlyTheRequestsThatItAppliesTo(t *testing.T) {
	story(t, "delays neither a tunnel nor a part of another site's page", func(g *gateway) {
		g.set("a")
		g.paceAfterLimit(shop)
		expect(g, "pages are paced", g.isPaced(), true)
		g.tunnel().gets("a")
		g.page(bestEffort).gets("a")
	})

	story(t, "ends once the user turns learning off", func(g *gateway) {
		g.set("a")
		g.paceAfterLimit(shop)
		expect(g, "pages are paced", g.isPaced(), true)
		g.setSite(site.Spec{NoLearning: true})
		g.page().gets("a")
	})

	story(t, "delays control requests", func(g *gateway) {
		g.set("a")
		g.paceAfterLimit(shop)
		expect(g, "pages are paced", g.isPaced(), true)
		r := g.page()
		r.acquire()
		r.isRejected(forbidden)
		g.pass(time.Second)
		expect(g, "the controls within a second", len(g.sentControls()), 0)
		g.pass(wait)
		expect(g, "the controls in the end", len(g.sentControls()), 1)
	})
}

func TestRatePerExit_KeepsABoundRequestOnItsExit(t *testing.T) {
	for name, bind := range map[string]func(first *request) option{
		"a session":        func(*request) option { return inSession },
		"a pinned request": func(*request) option { return pinned("a") },
		"a login":          func(first *request) option { return following(first.login()) },
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.operatorLeases("a")
			g.setSite(ratePerExit(3))
			first := g.page(via("a")).gets("a").isServed()
			g.page(bind(first)).getsAfter("a", 3*time.Second)
			g.page().gets("b")
		})
	}
}

func TestRatePerExit_PacesEachExitSeparately(t *testing.T) {
	story(t, "holds for each ID of a vendor", func(g *gateway) {
		g.set("v", vendor)
		g.setSite(ratePerExit(3))
		g.page().gets("v")
		g.page().gets("v").isServed()
		g.page().getsAfter("v", 3*time.Second)
	})

	story(t, "queues the pinned requests of each proxy on their own", func(g *gateway) {
		g.set("a b")
		g.setSite(ratePerExit(3))
		g.serves("a")
		queued := g.page(pinned("a"))
		g.running.Go(func() { queued.acquire() })
		g.pass(time.Second)
		g.page(pinned("b")).gets("b")
	})

	story(t, "gives no further request to a proxy that has stopped responding", func(g *gateway) {
		g.set("a frozen")
		g.measure("a", time.Second)
		g.setSite(ratePerExit(3))
		g.page(via("frozen")).gets("frozen")
		g.page(via("frozen")).getsAfter("frozen", 3*time.Second)
		g.pass(wait)
		g.serves("a")
		g.page().getsAfter("a", 3*time.Second)
	})

	story(t, "does not take slow tunnels for that", func(g *gateway) {
		g.set("a b")
		g.measure("a", time.Second)
		g.setSite(ratePerExit(3))
		g.tunnel(via("b")).gets("b")
		g.tunnel(via("b")).getsAfter("b", 3*time.Second)
		g.pass(wait)
		g.serves("a")
		g.page().gets("b")
	})

	story(t, "advises the next tier if the queue is too long", func(g *gateway) {
		g.set("a", listed)
		g.set("dear", tier(1))
		g.setSite(ratePerExit(60))
		g.serves("a")
		expect(g, "the advice", g.page().isRefused(exits.RateLimited).Advice, exits.HigherTier)
		g.page(image).isRefused(exits.RateLimited)
	})

	for name, other := range map[string]trait{
		"another namespace": otherNamespace, "a vendor": vendor, "a capped proxy": capped,
	} {
		story(t, "does not hand a queued request to "+name, func(g *gateway) {
			g.set("a b")
			g.set("b", other)
			if name != "a capped proxy" {
				g.load("b", 1)
			}
			g.setSite(ratePerExit(3))
			g.serves("a")
			g.page().getsAfter("a", 3*time.Second)
		})
	}

	story(t, "lets a request wait rather than take a proxy that has just failed", func(g *gateway) {
		g.set("a b")
		g.tunnel(via("b")).gets("b").fails(exits.BlameProxy)
		g.setSite(site.Spec{RateLimit: site.RateLimit{PerExit: site.Rate{Count: 2, Seconds: 1}}})
		g.serves("a")
		r := g.page()
		r.acquire()
		expect(g, "the proxy", shortName(r.try), "a")
	})

	story(t, "keeps a request from a proxy that was too slow for it", func(g *gateway) {
		g.set("a b")
		slow := g.page(via("b")).gets("b")
		g.setSite(ratePerExit(3))
		g.serves("a")
		g.page().continues(slow.try).getsAfter("a",
			3*time.Second)
	})

	story(t, "lets the first retries take an untried exit, but not the later ones", func(g *gateway) {
		g.set("a b c")
		g.setSite(ratePerExit(3))
		g.serves("a")
		r := g.page(via("c")).gets("c").isRejected(retryAfter(time.Hour))
		g.page().after(r.try, r.try, r.try).getsAfter("a", 3*time.Second)
		g.page().after(r.try).gets("b")
	})

	story(t, "keeps a retry from an exit that has only been rejected", func(g *gateway) {
		g.set("a b")
		g.setSite(ratePerExit(3))
		rejected := g.page(via("b")).gets("b")
		rejected.receives(overloaded).ends(exits.Conclusion{Suspect: &blocks.Rejection{Sign: overloaded.Sign, Guesses: 1}})
		g.pass(time.Minute)
		g.serves("a")
		g.page().after(rejected.try).getsAfter("a", 3*time.Second)
	})
}

// The operator gives out a time shortly before it comes, so an exit can change in between.
func TestQueuedRequest_IsNotSentThroughAnExitThatHasChanged(t *testing.T) {
	const justBefore = 3*time.Second - 20*time.Millisecond
	queue := func(g *gateway, change func()) {
		g.set("a")
		g.operatorLeases("a")
		g.setSite(totalRate(3))
		g.serves("a")
		g.after(justBefore, change)
	}
	story(t, "a new instance has its own place in the queue", func(g *gateway) {
		queue(g, func() { g.set("a", replaced) })
		g.page().getsAfter("a", 6*time.Second)
	})

	story(t, "the gateway stops", func(g *gateway) {
		queue(g, g.exits.CutAll)
		g.page().isRefusedAfter(exits.NotReady, 3*time.Second)
	})

	for name, kind := range map[string]option{"a page": plain, "a session": inSession} {
		story(t, "the exit of "+name+" goes into cooldown", func(g *gateway) {
			queue(g, func() {
				g.coolDown("a", shop)
				g.operatorRefuses(gatewayapi.NothingMatches)
			})
			g.page(kind).isRefusedAfter(exits.NothingMatches, 3*time.Second)
		})
	}

	story(t, "the exit of a session is paused", func(g *gateway) {
		g.set("a")
		g.operatorLeases("a")
		g.setSite(totalRate(3))
		earlier := g.page(bestEffort).gets("a")
		limit := retryAfter(2 * time.Hour)
		g.after(justBefore, func() {
			earlier.try.End(exits.Conclusion{Suspect: &blocks.Rejection{Sign: limit.Sign, RetryAfter: limit.RetryAfter}})
		})
		g.page(inSession).acquire()
		expect(g, "the open tries", len(g.report().Open), 0)
	})
}
