package exits_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// verdict waits for the verdict on a rejected try, and also returns how long that took, in whole
// seconds.
func (r *request) verdict() (exits.Explanation, exits.Assessment, time.Duration) {
	began := time.Now()
	explanation, assessment := r.try.AwaitVerdict(r.g.Context(), began.Add(time.Minute))
	return explanation, assessment, time.Since(began).Round(time.Second)
}

func TestAssessment_LetsOnlyASessionWithNothingToLoseMove(t *testing.T) {
	nothing := func(*gateway) {}
	for name, c := range map[string]struct {
		kind   option
		before func(*gateway)
		isNew  bool
	}{
		"its first page": {inSession, nothing, true},
		"after a rejection": {
			inSession, func(g *gateway) { g.page(inSession).gets("a").receives(forbidden) }, true,
		},
		"after a page of a CDN": {
			inSession, func(g *gateway) { g.page(inSession, at("cdn.test")).gets("a").isServed() }, false,
		},
		"after a tunnel": {
			inSession, func(g *gateway) { g.tunnel(inSession).gets("a"); g.page(inSession).gets("a") }, false,
		},
		"on an exit that has served": {inSession, func(g *gateway) { g.serves("a") }, false},
		"a strict session":           {inStrictSession, nothing, false},
		"on an ID of a vendor":       {inSession, func(g *gateway) { g.set("a", vendor) }, false},
		"under a stated maxTries":    {inSession, func(g *gateway) { g.setSite(site.Spec{MaxTries: 2}) }, false},
		"a lease without a session":  {plain, func(g *gateway) { g.set("a", capped) }, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.operatorLeases("a")
			c.before(g)
			expect(g, "SessionIsNew", g.page(c.kind).gets("a").receives(forbidden).findings.SessionIsNew, c.isNew)
		})
	}

	story(t, "but not to a higher tier for a host that has been given up", func(g *gateway) {
		g.set("a")
		g.operatorLeases("a")
		g.crawlsBroadly("a")
		expect(g, "a dearer exit without a tier",
			g.page(inSession).gets("a").receives(forbidden).findings.SessionHasDearerExit, false)
		g.set("dear", tier(1))

		first := g.page(inSession).gets("a").receives(forbidden).ends(exits.Conclusion{})
		expect(g, "a dearer exit at first", first.findings.SessionHasDearerExit, true)
		first.search.GiveUpHost(first.try, breadth.AnyExit)
		expect(g, "a dearer exit later",
			g.page(inSession).gets("a").receives(forbidden).findings.SessionHasDearerExit, false)
	})
}

// Most entries of a bought list may be banned already, so the first request at a site looks for one
// that works.
func TestAssessment_AllowsASearchThroughAGroupThatHasNeverWorked(t *testing.T) {
	nothing := func(*gateway) {}
	for name, c := range map[string]struct {
		before func(*gateway)
		want   bool
	}{
		"the first URL":                     {nothing, true},
		"not the second":                    {func(g *gateway) { g.page(via("b")).gets("b") }, false},
		"not without another exit":          {func(g *gateway) { g.remove("b") }, false},
		"not if the other is in cooldown":   {func(g *gateway) { g.ban("b") }, false},
		"not on the IDs of a vendor":        {func(g *gateway) { g.set("a", vendor) }, false},
		"not if the site is known to be up": {func(g *gateway) { g.page(pinned("b")).gets("b").isServed() }, false},
	} {
		story(t, "after a failed connection: "+name, func(g *gateway) {
			g.set("a b")
			g.load("b", 1)
			c.before(g)
			expect(g, "CanExplore",
				g.page().gets("a").reports(exits.Outcome{Kind: exits.Failed}).findings.CanExplore, c.want)
		})
	}

	for name, c := range map[string]struct {
		before func(*gateway)
		want   bool
	}{
		"an untried exit":               {nothing, true},
		"a new ID of the same vendor":   {func(g *gateway) { g.set("a", vendor); g.remove("b") }, true},
		"not an exit that was rejected": {func(g *gateway) { g.page(via("b")).gets("b").unproven() }, false},
		"not once the group has worked": {func(g *gateway) { g.serves("b") }, false},
	} {
		story(t, "after a refusal: "+name, func(g *gateway) {
			g.set("a b")
			g.load("b", 2)
			c.before(g)
			_, assessment, _ := g.page().gets("a").isRejected(forbidden).verdict()
			expect(g, "CanExplore", assessment.CanExplore, c.want)
		})
	}
}

func TestAssessment_AllowsNoSearchForAMissingFileIfLearningIsOff(t *testing.T) {
	file := site.Summary{Grade: site.Served, Static: true}
	for servedThrough, want := range map[string]bool{"a": false, "b": true} {
		story(t, "after a file through "+servedThrough, func(g *gateway) {
			g.set("a b")
			g.load("b", 1)
			g.setSite(site.Spec{NoLearning: true})
			g.page(via(servedThrough)).gets(servedThrough).receives(file).ends(exits.Conclusion{})
			_, assessment, _ := g.page().gets("a").isRejected(forbidden).verdict()
			expect(g, "CanExplore", assessment.CanExplore, want)
		})
	}
}

func TestAssessment_SaysThatTheSiteHasWorked(t *testing.T) {
	for name, c := range map[string]struct {
		proxy  trait
		kind   option
		served bool
		want   bool
	}{
		"after a page":                    {listed, plain, true, true},
		"not before":                      {listed, plain, false, false},
		"to a session":                    {listed, inSession, true, true},
		"to a request on an ID":           {vendor, plain, true, true},
		"not to a session on a failed ID": {vendor, inSession, true, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", c.proxy)
			g.operatorLeases("a")
			if c.served {
				g.serves("a")
			}
			expect(g, "SiteHasWorked",
				g.page(c.kind).gets("a").reports(exits.Outcome{Kind: exits.Failed}).findings.SiteHasWorked,
				c.want)
		})
	}
}

func TestSmallHost_GetsTheFullEffort(t *testing.T) {
	servedWith := func(s site.Summary, kind option) func(*gateway) {
		return func(g *gateway) { g.page(kind).gets("a").receives(s).ends(exits.Conclusion{}) }
	}
	shopAndAPI := site.Spec{Hosts: []string{shop, "api.test"}}
	for name, c := range map[string]struct {
		before func(*gateway)
		want   breadth.Effort
	}{
		"not at first": {func(*gateway) {}, breadth.Brief},
		"after a page": {servedWith(page, plain), breadth.Full},
		"not after a redirect": {
			servedWith(site.Summary{Grade: site.Redirected}, plain), breadth.Brief,
		},
		"not after its robots.txt": {servedWith(page, robotsFile), breadth.Brief},
		"under a stated maxTries": {
			func(g *gateway) { g.setSite(site.Spec{MaxTries: 5}) }, breadth.Full,
		},
		"not merely because it has a Site": {func(g *gateway) { g.setSite(shopAndAPI) }, breadth.Brief},
		"after a page of its Site's second host": {
			func(g *gateway) { g.setSite(shopAndAPI); servedWith(page, at("api.test"))(g) }, breadth.Full,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.crawlsBroadly("a")
			c.before(g)
			expect(g, "the effort", g.page().gets("a").try.Effort, c.want)
		})
	}
}

func TestStatedPause_OfASmallHostThatHasNeverServed(t *testing.T) {
	story(t, "fails a request at once if it outlasts its wait, even without other work", func(g *gateway) {
		g.set("a")
		g.pauses("a", 10*time.Minute)
		g.crawlsBroadly("a")
		g.pass(2 * time.Minute)
		g.page().isRefused(exits.Paused)
	})

	story(t, "is waited out if it is shorter, and the host was met before the crawl was broad", func(g *gateway) {
		g.set("a")
		g.page().gets("a").ends(exits.Conclusion{})
		g.pauses("a", wait/2)
		g.crawlsBroadly("a")
		g.page().getsAfter("a", wait/2)
	})
}

func TestStatedPause_OfASiteThatHasServed(t *testing.T) {
	story(t, "holds after so many other hosts that the site counts as new", func(g *gateway) {
		g.set("a")
		g.serves("a")
		g.pauses("a", 2*time.Hour)
		for i := range 5000 {
			g.page(at(fmt.Sprintf("host%d.test", i))).gets("a").ends(exits.Conclusion{})
		}
		g.page().isRefused(exits.Paused)
	})
}

func TestCrawl_IsNotMadeBroadByRequestsThatAreNoPartOfIt(t *testing.T) {
	for name, begin := range map[string]func(*gateway, option) *request{
		"tunnels":                  func(g *gateway, host option) *request { return g.tunnel(host) },
		"pinned requests":          func(g *gateway, host option) *request { return g.page(host, pinned("a")) },
		"the advertisers of pages": func(g *gateway, host option) *request { return g.page(host, bestEffort) },
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			for _, letter := range "abcdefghij" {
				begin(g, at(string(letter)+".test")).gets("a")
			}
			expect(g, "the effort", g.page().gets("a").try.Effort, breadth.Full)
		})
	}
}

func TestSmallHost_CountsItsRejections(t *testing.T) {
	story(t, "apart from those of its robots.txt", func(g *gateway) {
		g.set("a")
		g.crawlsBroadly("a")
		g.page().gets("a").ends(exits.Conclusion{})
		g.page(robotsFile).gets("a").ends(exits.Conclusion{Passed: true})
		g.page().gets("a").ends(exits.Conclusion{Passed: true})
		expect(g, "HostRejections", g.page().gets("a").receives(forbidden).findings.HostRejections, 1)
	})

	story(t, "and waits for the page of a try that is still under way", func(g *gateway) {
		g.set("a")
		g.crawlsBroadly("a")
		slow := g.page().gets("a")
		rejected := g.page().gets("a").ends(exits.Conclusion{Passed: true})
		g.after(time.Second, func() {
			slow.try.Report(&exits.Outcome{Kind: exits.Inspected, Summary: &page})
			slow.try.End(exits.Conclusion{})
		})
		expect(g, "served", rejected.search.AwaitFirstPage(g.Context()), true)
	})

	story(t, "but not for ever", func(g *gateway) {
		g.set("a")
		g.crawlsBroadly("a")
		g.page().gets("a")
		expect(g, "served",
			g.page().gets("a").ends(exits.Conclusion{Passed: true}).search.AwaitFirstPage(g.Context()), false)
	})
}

func TestFailedConnection_IsPutDownToChance(t *testing.T) {
	nothing := func(*gateway) {}
	for name, c := range map[string]struct {
		before func(*gateway)
		want   bool
	}{
		"at a site that works":                {func(g *gateway) { g.serves("a") }, true},
		"not at a host that is probably dead": {nothing, false},
		"unless a further try can save money": {func(g *gateway) { g.set("dear", tier(1)) }, true},
		"in the test of a flaky proxy": {
			func(g *gateway) { g.makeFlaky("a"); g.pauses("a", time.Second); g.pass(wait) }, true,
		},
		"not in the test of a paused exit": {
			func(g *gateway) { g.serves("a"); g.pauses("a", time.Second); g.pass(wait) }, false,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			c.before(g)
			r := g.page().gets("a").reports(exits.Outcome{Kind: exits.Failed, MayBeChance: true, Step: quality.Connecting})
			expect(g, "is a setback", r.search.HasSetback(), c.want)
			expect(g, "is ordinary", r.findings.Ordinary, c.want)
		})
	}

	story(t, "until that has happened too often, unless it is the body that breaks off", func(g *gateway) {
		g.set("a")
		g.serves("a")
		last := func(step quality.Step) (r *request) {
			for range 10 {
				r = g.page().gets("a").reports(exits.Outcome{Kind: exits.Failed, MayBeChance: true, Step: step})
			}
			return r
		}
		expect(g, "the tenth failed connection is a setback", last(quality.Connecting).search.HasSetback(), false)
		expect(g, "the tenth broken body is a setback", last(quality.Receiving).search.HasSetback(), true)
	})
}

func TestPossibleDeadLink_HasItsProxyProbed(t *testing.T) {
	deadLink := exits.Outcome{Kind: exits.Failed, MayBeDeadLink: true}
	byChance := exits.Outcome{Kind: exits.Failed, MayBeDeadLink: true, MayBeChance: true}
	for name, c := range map[string]struct {
		send func(*gateway)
		want int
	}{
		"not at an unknown host while other hosts work": {
			func(g *gateway) { g.page(at("dead.test")).gets("a").reports(deadLink) }, 0,
		},
		"at a host that has worked":                {func(g *gateway) { g.page().gets("a").reports(deadLink) }, 1},
		"not if such proxies often fail like that": {func(g *gateway) { g.page().gets("a").reports(byChance) }, 0},
		"not for another kind of failure": {
			func(g *gateway) { g.page().gets("a").reports(exits.Outcome{Kind: exits.Failed}) }, 0,
		},
		"in a tunnel, which shows nothing of the host": {
			func(g *gateway) { g.tunnel(at("dead.test")).gets("a").reports(deadLink) }, 1,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.serves("a")
			c.send(g)
			expect(g, "the doubted proxies", len(g.report().Doubted), c.want)
		})
	}
}

func TestResponse_ThatMayBeTheProxysOwnConfirmsNoHost(t *testing.T) {
	story(t, "until the host has worked", func(g *gateway) {
		g.set("a")
		notFound := exits.Outcome{
			Kind: exits.Inspected, Summary: &site.Summary{Grade: site.Answered}, MayBeUnknownName: true,
		}
		expect(g, "unconfirmed at first", g.page().gets("a").reports(notFound).findings.Unconfirmed, true)
		g.serves("a")
		expect(g, "unconfirmed after a page", g.page().gets("a").reports(notFound).findings.Unconfirmed, false)
	})

	story(t, "a server error confirms no session", func(g *gateway) {
		g.set("a")
		g.operatorLeases("a")
		g.page(inSession).gets("a").receives(site.Summary{Grade: site.Erred})
		expect(g, "SessionIsNew", g.page(inSession).gets("a").receives(forbidden).findings.SessionIsNew, true)
	})
}

func TestRoute_MirrorsTheClientsHandshakeIfTheClientOrTheSiteAsks(t *testing.T) {
	story(t, "and not otherwise", func(g *gateway) {
		g.set("a")
		g.setSite(site.Spec{})
		expect(g, "by default", g.page().gets("a").try.Route().Mirrors, false)
		expect(g, "for the client",
			g.page(func(q *exits.Query) { q.Client.Mirror = true }).gets("a").try.Route().Mirrors, true)
		g.setSite(site.Spec{Mirror: true})
		expect(g, "for the Site", g.page().gets("a").try.Route().Mirrors, true)
	})
}

// Only the rejections of different requests add up to evidence against an exit.
func TestRejections_OfOneURLCountAsDifferentRequests(t *testing.T) {
	for name, c := range map[string]struct {
		kind                 option
		eachTry, eachRequest bool
	}{
		"not for a GET":                      {plain, false, false},
		"for each POST":                      {func(q *exits.Query) { q.Page.HasBody = true }, false, true},
		"for each try if it has just worked": {func(q *exits.Query) { q.Page.JustWorked = true }, true, true},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.serves("a")
			idOf := func(r *request) uint64 {
				r.gets("a").isRejected(forbidden).verdict()
				return r.try.RejectedTry().ID
			}

			r := g.page(c.kind, path("/graphql"))
			first := idOf(r)
			expect(g, "the second try differs", idOf(r) != first, c.eachTry)
			expect(g, "the second request differs", idOf(g.page(c.kind, path("/graphql"))) != first, c.eachRequest)
		})
	}
}
