package exits_test

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// In these stories, proxy b is the least loaded, so a request takes it unless a rule says otherwise.
func TestSmallHost_ReusesTheProxyThatIsConnectedToIt(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*gateway)
		want      string
	}{
		"its next page":              {func(*gateway) {}, "a"},
		"unless that is much busier": {func(g *gateway) { g.load("a", 2) }, "b"},
		"or has been cordoned":       {func(g *gateway) { g.set("a", cordoned) }, "b"},
		"or now costs more":          {func(g *gateway) { g.set("a", tier(1)) }, "b"},
		"or has just failed":         {func(g *gateway) { g.tunnel(via("a")).gets("a").fails(exits.BlameProxy) }, "b"},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.crawlsBroadly("a")
			g.serves("a")
			g.load("a", 1)
			c.meanwhile(g)
			g.page().gets(c.want)
		})
	}

	story(t, "or has been too slow for this request", func(g *gateway) {
		g.set("a b")
		g.crawlsBroadly("a")
		slow := g.page(via("a")).gets("a")
		g.serves("a")
		g.page().continues(slow.try).gets("b")
	})
}

// measure has the shop serve five pages through a proxy, each of which takes that long.
func (g *gateway) measure(name string, took time.Duration) {
	for range 5 {
		outcome := exits.Outcome{
			Kind: exits.Inspected, FromSite: true, Summary: &page, Timing: quality.Timing{Wait: took},
		}
		g.page(via(name)).gets(name).reports(outcome).ends(exits.Conclusion{})
	}
}

func TestSlowProxy_IsPassedOver(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*gateway)
		want      string
	}{
		"for a busier proxy":                            {func(*gateway) {}, "fast"},
		"unless that is as much busier as it is faster": {func(g *gateway) { g.load("fast", 10) }, "slow"},
		"or is in cooldown":                             {func(g *gateway) { g.coolDown("fast", shop) }, "slow"},
		"or has just failed": {
			func(g *gateway) { g.tunnel(via("fast")).gets("fast").fails(exits.BlameProxy) }, "slow",
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("fast slow")
			g.measure("fast", 200*time.Millisecond)
			g.measure("slow", 2*time.Second)
			g.load("fast", 1)
			c.meanwhile(g)
			g.page().gets(c.want)
		})
	}

	story(t, "for a new session", func(g *gateway) {
		g.set("fast slow")
		g.measure("fast", 200*time.Millisecond)
		g.measure("slow", 2*time.Second)
		g.operatorLeases("fast")
		g.page(inSession).gets("fast")
		expect(g, "the proxies to pass over", strings.Join(g.lastCall().PassOver, " "), "ns/slow")
	})
}

func TestRetry_AvoidsAnExitThatTheSiteHasNeverServed(t *testing.T) {
	story(t, "although a first try takes it", func(g *gateway) {
		g.set("proven new")
		rejected := g.page(via("proven")).gets("proven")
		g.serves("proven")
		rejected.isRejected(forbidden)
		g.pass(controlTime)
		g.load("proven", 2)
		g.page().gets("new")
		g.page().after(rejected.try).gets("proven")
	})

	story(t, "if that has been rejected, while the site has served no exit yet", func(g *gateway) {
		g.set("rejected new")
		g.load("new", 1)
		g.page().gets("rejected").isRejected(overloaded).gets("new")
	})
}

func TestRetry_TakesTheOtherAddressFamily(t *testing.T) {
	for blame, want := range map[exits.Blame]string{exits.BlameRoute: "v4", exits.BlameProxy: "other"} {
		story(t, "only if the route may be the cause", func(g *gateway) {
			g.set("first other", withIPv6)
			g.set("v4")
			g.load("v4", 2)
			g.load("other", 1)
			g.tunnel().gets("first").fails(blame).gets(want)
		})
	}

	for name, c := range map[string]struct {
		meanwhile func(*gateway)
		want      string
	}{
		"for a site without IPv6":    {func(*gateway) {}, "v4"},
		"unless that is in cooldown": {func(g *gateway) { g.coolDown("v4", shop) }, "other"},
		"unless that has just failed": {
			func(g *gateway) { g.tunnel(via("v4")).gets("v4").fails(exits.BlameProxy) }, "other",
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("first other", withIPv6)
			g.set("v4")
			g.load("v4", 2)
			g.load("other", 1)
			r := g.tunnel().gets("first").fails(exits.BlameUnclear)
			c.meanwhile(g)
			r.gets(c.want)
		})
	}
}

func TestPeers_AreTheAvailableProxiesOfTheSameTier(t *testing.T) {
	for name, c := range map[string]struct {
		own, other        trait
		hasPeer, withIPv4 bool
	}{
		"IPv6 beside IPv4": {withIPv6, listed, true, true},
		"only IPv6":        {withIPv6, withIPv6, true, false},
		"only IPv4":        {listed, listed, true, false},
		"a cordoned proxy": {withIPv6, cordoned, false, false},
		"a higher tier":    {withIPv6, tier(1), false, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", c.own)
			try := g.tunnel().gets("a").try
			g.set("b", c.other)
			expect(g, "HasPeer", try.HasPeer(), c.hasPeer)
			expect(g, "MayLackRoute", try.MayLackRoute(), c.withIPv4)
		})
	}
}

// The vendor bills the handshake of each new ID.
func TestVendorID_IsReusedForTheNextPage(t *testing.T) {
	blame := func(b exits.Blame) func(*gateway, *request) *request {
		return func(g *gateway, first *request) *request {
			first.fails(b)
			return g.page()
		}
	}
	for name, c := range map[string]struct {
		// next ends the first request, and returns the next one.
		next   func(g *gateway, first *request) *request
		reused bool
	}{
		"after a page": {
			func(g *gateway, first *request) *request { first.isServed(); return g.page() }, true,
		},
		"after a site's failure": {blame(exits.BlameSite), true},
		"not after its own":      {blame(exits.BlameChance), false},
		"not by a tunnel": {
			func(g *gateway, first *request) *request { first.isServed(); return g.tunnel() }, false,
		},
		"not by a pinned request": {
			func(g *gateway, first *request) *request { first.isServed(); return g.page(pinned("v")) }, false,
		},
		"not once it has expired": {func(g *gateway, first *request) *request {
			first.isServed()
			g.pass(time.Minute)
			return g.page()
		}, false},
		"not once the form of the IDs has changed": {func(g *gateway, first *request) *request {
			first.isServed()
			g.set("v", vendor, func(p *gatewayapi.Proxy) { p.Rotating.IDs.Base = 36 })
			return g.page()
		}, false},
		"not by a request that it has refused": {func(_ *gateway, first *request) *request {
			return first.isServed().needs(func(n *exits.Need) { n.Exclusions.PassedIDs = []*exits.Try{first.try} })
		}, false},
		"not by a request that tests whether a limit is per address": {func(g *gateway, first *request) *request {
			first.isServed()
			return g.page().escapes()
		}, false},
		"not after it has been overtaken": {func(g *gateway, first *request) *request {
			first.reports(exits.Outcome{Kind: exits.Lost}).ends(exits.Conclusion{})
			return g.page()
		}, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("v", vendor)
			first := g.page().gets("v")
			id := first.try.ExitName()
			expect(g, "reused", c.next(g, first).gets("v").try.ExitName() == id, c.reused)
		})
	}
}

func TestVendorID_ThatTheSiteHasNotServed(t *testing.T) {
	story(t, "is reused by a first try, but not by a retry", func(g *gateway) {
		g.set("v", vendor)
		rejected, unserved := g.page().gets("v"), g.page().gets("v")
		g.page().gets("v").receives(page)
		unserved.ends(exits.Conclusion{})
		expect(g, "a first try reuses it",
			g.page().gets("v").ends(exits.Conclusion{}).try.SharesExit(unserved.try), true)
		expect(g, "a retry reuses it", rejected.isRejected(forbidden).gets("v").try.SharesExit(unserved.try), false)
	})

	story(t, "is not reused while it is paused", func(g *gateway) {
		g.set("v", vendor)
		paused := g.page(bestEffort).gets("v").isRejected(retryAfter(30 * time.Second))
		expect(g, "reused", g.page().gets("v").try.SharesExit(paused.try), false)
	})
}

func TestVendorID_OutlivesAChanceFailureIfARequestMayReturnToIt(t *testing.T) {
	post := func(q *exits.Query) { q.Page.IsPost = true }
	for name, c := range map[string]struct {
		kind     option
		response site.Summary
		kept     bool
	}{
		"a page":                {plain, page, false},
		"a redirect":            {plain, site.Summary{Grade: site.Redirected}, true},
		"a POST to a form":      {post, page, true},
		"a repeatable POST":     {func(q *exits.Query) { post(q); q.Page.Path = "/search" }, page, false},
		"a rejected POST":       {post, overloaded, false},
		"a request of a login ": {following(exits.Ref{}.Affinity(time.Time{})), page, true},
	} {
		story(t, name, func(g *gateway) {
			g.set("v", vendor)
			g.setSite(site.Spec{RepeatablePosts: []string{"/search"}})
			id := g.page(c.kind).gets("v").receives(c.response).ends(exits.Conclusion{}).try.ExitName()
			g.page().gets("v").fails(exits.BlameChance)
			expect(g, "kept", g.page().gets("v").try.ExitName() == id, c.kept)
		})
	}
}
