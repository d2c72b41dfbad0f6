package exits_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
)

func search(q *exits.Query) { q.Page.Path = "/search" + q.Page.Path }
func news(q *exits.Query)   { q.Page.Path = "/news" + q.Page.Path }

// limitedSearch begins with a shop that has paused the only exit because of its search, which may
// have a limit of its own.
func limitedSearch(t *testing.T, name string, events func(*gateway)) {
	story(t, name, func(g *gateway) {
		g.set("a")
		for range 3 {
			g.page().gets("a").isServed()
			g.page(search).gets("a").isServed()
		}
		g.page(search, bestEffort).gets("a").isRejected(retryAfter(2 * time.Hour))
		events(g)
	})
}

func TestLimitOnOneSection_IsSeparatedFromOtherSections(t *testing.T) {
	limitedSearch(t, "is tested by one page of another section at a time", func(g *gateway) {
		g.page(search).isRefused(exits.Paused)
		g.page().gets("a")
		g.page(news).isRefused(exits.Paused)
	})

	for name, other := range map[string]func(*gateway) *request{
		"an image": func(g *gateway) *request { return g.page(image) },
		"a retry": func(g *gateway) *request {
			return g.page().after(g.page(at("other.test")).gets("a").isRejected(overloaded).try)
		},
	} {
		limitedSearch(t, "is tested by a page right after "+name+" has been refused", func(g *gateway) {
			other(g).isRefused(exits.Paused)
			g.page().gets("a")
		})
	}

	limitedSearch(t, "is not tested at a learned rate, which that section has caused", func(g *gateway) {
		g.paceAfterLimit(shop)
		for range 2 {
			g.page().gets("a").isServed()
		}
	})

	limitedSearch(t, "is tested under a stated rate too", func(g *gateway) {
		g.setSite(totalRate(3))
		g.page().gets("a").isServed()
		g.page().getsAfter("a", 3*time.Second)
	})

	limitedSearch(t, "ends for the other sections once their pages are served", func(g *gateway) {
		for range 2 {
			g.page().gets("a").isServed()
		}
		g.page().gets("a")
		g.page().gets("a")
		g.page(search).isRefused(exits.Paused)
	})

	limitedSearch(t, "has its own learned rate", func(g *gateway) {
		for range 2 {
			g.page().gets("a").isServed()
		}
		g.set("b")
		g.paceAfterLimit(shop)
		expect(g, "the site's rate delays the section", g.isPaced(search, via("b")), false)
		g.paceAfterLimit(site.SectionKey(shop, "/search"))
		expect(g, "its own rate delays it", g.isPaced(search, via("b")), true)
	})
}

func withKey(key uint64) option { return func(q *exits.Query) { q.Page.Key = key } }

func TestQuotaOfOneAPIKey_IsTestedByTheOtherKeys(t *testing.T) {
	story(t, "one at a time", func(g *gateway) {
		g.set("a")
		g.page(withKey(1)).gets("a").isServed()
		g.page(withKey(1), bestEffort).gets("a").isRejected(retryAfter(2 * time.Hour))
		g.page(withKey(1)).isRefused(exits.Paused)
		g.page(withKey(2)).gets("a")
		g.page(withKey(3)).getsAfter("a", time.Second)
	})
}

var shopify = judgement.PlatformFieldsOf(&message.Head{Fields: []message.Field{{Name: "X-ShopId", Value: "1"}}})

func atShop(i int) option { return at(fmt.Sprintf("shop%d.test", i)) }

// limitedPlatform begins with three shops of a platform, of which two have just told the only exit
// to wait for d.
func limitedPlatform(t *testing.T, name string, d time.Duration, events func(*gateway)) {
	story(t, name, func(g *gateway) {
		g.set("a")
		for i := range 3 {
			served := exits.Outcome{Kind: exits.Inspected, FromSite: true, Summary: &page, Fields: shopify}
			g.page(atShop(i)).gets("a").reports(served).ends(exits.Conclusion{})
		}

		g.controlsGet("a", retryAfter(d))
		first, second := g.page(atShop(0)).gets("a"), g.page(atShop(1)).gets("a")
		first.isRejected(retryAfter(d))
		second.isRejected(retryAfter(d))
		events(g)
	})
}

func TestLimitOfAPlatform(t *testing.T) {
	limitedPlatform(t, "pauses its other shops, which then test it one at a time", 5*time.Second, func(g *gateway) {
		g.page().gets("a")
		g.page(atShop(2)).getsAfter("a", 5*time.Second)
		expect(g, "the next request waits", g.page(atShop(2)).acquire() > 0, true)
	})

	limitedPlatform(t, "does not pause a shop for which learning is off", time.Minute, func(g *gateway) {
		g.setSite(site.Spec{NoLearning: true})
		g.page(atShop(2)).gets("a")
	})

	limitedPlatform(t, "paces its shops together", time.Second, func(g *gateway) {
		g.set("b")
		g.paceAfterLimit(site.PlatformKey(site.Shopify, exitstest.Principal))
		expect(g, "a shop is paced", g.isPaced(atShop(2), via("b")), true)
		expect(g, "another site is paced", g.isPaced(via("b")), false)
	})

	limitedPlatform(t, "takes in a new host that is rejected alike", time.Minute, func(g *gateway) {
		g.pass(2 * time.Minute)
		expect(g, "a new host is a guest",
			g.page(atShop(3)).gets("a").receives(retryAfter(time.Minute)).findings.Guest, true)
		expect(g, "a member is a guest",
			g.page(atShop(2)).gets("a").receives(retryAfter(time.Minute)).findings.Guest, false)
	})

	for _, hasOtherWork := range []bool{false, true} {
		story(t, fmt.Sprint("is left to a new host to find, unless the crawl has other work: ",
			hasOtherWork), func(g *gateway) {
			g.set("a")
			if hasOtherWork {
				g.serves("a")
			}
			rejected := exits.Outcome{Kind: exits.Inspected, FromSite: true, Summary: &tooMany, Fields: shopify}
			expect(g, "Guest", g.page(atShop(0)).gets("a").reports(rejected).findings.Guest, hasOtherWork)
		})
	}
}

func loggedIn(q *exits.Query) { q.Page.Login, q.Page.HasCookies = 7, true }

// limitedLogin begins with a login that the shop has told to wait for d, while it serves guests.
func limitedLogin(t *testing.T, name string, d time.Duration, events func(*gateway)) {
	story(t, name, func(g *gateway) {
		g.set("a")
		g.serves("a")
		g.page(loggedIn).gets("a").isServed()
		g.page(loggedIn).gets("a").isRejected(retryAfter(d))
		g.pass(controlTime)
		events(g)
	})
}

func TestLimitOnALogin(t *testing.T) {
	limitedLogin(t, "holds only its own requests until the stated end", 5*time.Second, func(g *gateway) {
		g.page().gets("a")
		g.page(loggedIn).getsAfter("a", 5*time.Second)
	})

	limitedLogin(t, "holds them for their whole wait if it ends soon after", time.Minute, func(g *gateway) {
		g.page(loggedIn).isRefusedAfter(exits.LoginLimited, wait)
	})
	limitedLogin(t, "refuses them at once under a daily quota", 2*time.Hour, func(g *gateway) {
		g.page(loggedIn).isRefused(exits.LoginLimited)
	})
	limitedLogin(t, "lets go of a client that leaves", time.Minute, func(g *gateway) {
		r := g.page(loggedIn)
		g.after(time.Second, func() { r.left.Store(true) })
		r.isRefusedAfter(exits.LoginLimited, time.Second)
	})

	limitedLogin(t, "paces them afterwards", time.Second, func(g *gateway) {
		g.page(loggedIn).getsAfter("a", time.Second).isServed()
		expect(g, "the login is paced", g.isPaced(loggedIn), true)
		expect(g, "guests are paced", g.isPaced(), false)
	})
}

// A shop with a stated rate limits the searches of an account. Two of the account's other pages
// wait for their turns, and each could test whether the limit is only on the search.
func TestLimitOnALogin_IsTestedByOnlyOneOfThePagesThatWaitForATurn(t *testing.T) {
	story(t, "the other one stays under the limit", func(g *gateway) {
		g.set("a")
		for range 3 {
			g.page(loggedIn).gets("a").isServed()
			g.page(loggedIn, search).gets("a").isServed()
		}

		g.serves("a")
		g.page(loggedIn, search).gets("a").isRejected(retryAfter(2 * time.Hour))
		g.pass(controlTime)
		g.setSite(totalRate(3))
		g.serves("a")
		first, second := g.page(loggedIn), g.page(loggedIn)
		g.after(0, func() { first.acquire() })
		g.pass(time.Second)
		second.isRefusedAfter(exits.LoginLimited, 5*time.Second)
		g.pass(0) // The other page has its result only once its goroutine has ended.
		expect(g, "the first page is sent", first.try != nil, true)
	})
}

// outage lets the shop fail through the only exit, after it has worked.
func (g *gateway) outage(response site.Summary) { g.outageFor(time.Minute, response) }

// outageFor ends with a rejection, so that the exit has just been paused.
func (g *gateway) outageFor(length time.Duration, response site.Summary) {
	g.set("a")
	g.serves("a")
	g.controlsGet("a", response)
	for began := time.Now(); ; {
		r := g.page()
		r.acquire()
		if r.try != nil {
			r.isRejected(response).verdict()
		}

		isPaused := r.try != nil || response.HasRetryAfter
		if isPaused && time.Since(began) >= length {
			return
		}
		if r.try == nil {
			g.pass(time.Second)
		}
	}
}

func TestOutage_DelaysRequestsOnlyWhileWaitingCanHelp(t *testing.T) {
	badGateway := site.Summary{Outcome: site.Failed, Name: "502"} // No exit is banned for it.

	story(t, "lets each request use up its wait, and says that the site is down", func(g *gateway) {
		g.outage(overloaded)
		g.page().isRefusedAfter(exits.SiteDown, wait)
	})

	story(t, "holds no request after an hour", func(g *gateway) {
		g.outageFor(time.Hour+time.Minute, badGateway)
		g.page().isRefused(exits.SiteDown)
	})

	story(t, "is then no reason to wait for a listed proxy in cooldown", func(g *gateway) {
		g.outageFor(time.Hour+time.Minute, badGateway)
		g.set("b", listed)
		g.ban("b")
		g.page().isRefused(exits.SiteDown)
	})

	story(t, "is a reason to wait for the member that a pool has bought as a trial", func(g *gateway) {
		g.outage(overloaded)
		g.set("b")
		g.ban("b")
		g.after(time.Second, func() { g.set("b", replaced) })
		g.page().getsAfter("b", time.Second)
	})

	story(t, "with a stated end counts as a limit", func(g *gateway) {
		maintenance := overloaded
		maintenance.HasRetryAfter = true
		maintenance.RetryAfter = 10 * time.Minute
		g.outage(maintenance)
		g.page().isRefusedAfter(exits.Paused, wait)
	})
}

func TestRefusedTrial_BuysAnExitOnlyIfNoOtherGroupIsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		proxy      trait
		otherGroup bool
		bans       int
	}{
		"the only pool":          {proxy: withIPv6, bans: 1},
		"a pool beside a vendor": {proxy: withIPv6, otherGroup: true},
		"a proxy of no pool":     {proxy: ownGroup},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", c.proxy)
			if c.otherGroup {
				g.set("v", vendor, tier(1))
			}
			g.refuses("a")
			g.pass(2 * time.Minute)

			before := len(g.report().Bans)
			trial := g.page().gets("a")
			if !c.otherGroup {
				g.page().needs(noWait).isRefused(exits.AllBlocked) // there is one trial at a time
			}
			trial.isRejected(challenge)
			g.pass(3 * controlTime)
			expect(g, "the bans", len(g.report().Bans)-before, c.bans)
		})
	}
}

// limitEachID has the shop limit the second page of three IDs in a row, and serve that page through
// a new ID.
func (g *gateway) limitEachID() {
	for range 3 {
		r := g.page().gets("v").isServed()
		r.escapes().gets("v").isServed()
	}
}

func TestLearnedRate_DoesNotApplyToAVendorWhoseIDsEachHaveTheirOwnLimit(t *testing.T) {
	story(t, "unless the request must keep its ID", func(g *gateway) {
		g.set("v", vendor)
		g.operatorLeases("v")
		g.limitEachID()
		g.paceAfterLimit(shop)
		expect(g, "pages are paced", g.isPaced(), false)
		expect(g, "a session is paced", g.isPaced(inSession), true)
	})

	story(t, "but before that is known", func(g *gateway) {
		g.set("v", vendor)
		g.paceAfterLimit(shop)
		expect(g, "pages are paced", g.isPaced(), true)
	})
}
