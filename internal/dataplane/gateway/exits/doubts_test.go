package exits_test

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

func TestFailedTry_CountsAgainstItsProxyOnceTheSiteResponds(t *testing.T) {
	for name, c := range map[string]struct {
		broad  bool
		next   string
		blamed bool
	}{
		"through another proxy":                 {next: "b", blamed: true},
		"through the same proxy":                {next: "a", blamed: true},
		"at a small host through another proxy": {broad: true, next: "b", blamed: true},
		"but not through the same":              {broad: true, next: "a"},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			if c.broad {
				g.crawlsBroadly("a")
			}

			failed := g.page(via("a")).gets("a").fails(exits.BlameUnclear).try
			g.page(via(c.next)).after(failed).gets(c.next).isServed()
			expect(g, "blamed", failed.Blamed(), c.blamed)
		})
	}
}

func TestBadCertificate_IsTakenForAForgery(t *testing.T) {
	for name, c := range map[string]struct {
		first, second trait
		next          string
		forged        bool
	}{
		"if another proxy shows a good one":   {listed, listed, "b", true},
		"not if that proxy has another CA":    {listed, func(p *gatewayapi.Proxy) { p.SiteCA = "PEM" }, "b", false},
		"not if the site has just renewed it": {listed, listed, "a", false},
		"not for a single exit of a vendor":   {vendor, listed, "b", false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", c.first)
			g.set("b", c.second)
			failed := g.page(via("a")).gets("a").fails(exits.BlameCertificate).try
			g.page(via(c.next)).after(failed).gets(c.next).isServed()
			expect(g, "blamed", failed.Blamed(), c.forged)
		})
	}
}

// The shop refuses a page and its front page through a, so nothing shows the cause. Then it serves
// the page through b.
func TestRefusalWithoutAControl_IsCheckedAgainWithThePageThatWorkedElsewhere(t *testing.T) {
	nothing := func(*gateway) {}
	lacking := site.Summary{Outcome: site.Refused, Name: "expect", Lacks: 1}
	type row struct {
		kind                option
		meanwhile           func(*gateway)
		rejection, response site.Summary
		checked             bool
	}

	for name, c := range map[string]row{
		"a page":                       {plain, nothing, forbidden, page, true},
		"not a 404":                    {plain, nothing, forbidden, site.Summary{Grade: site.Answered}, false},
		"a page that now has its text": {plain, nothing, lacking, site.Summary{Grade: site.Served, Has: 1}, true},
		"not one that still lacks it":  {plain, nothing, lacking, page, false},
		"a page with texts of its own": {
			plain, nothing, forbidden, site.Summary{Grade: site.Served, Has: 1}, true,
		},
		"a page from another tier": {plain, func(g *gateway) { g.set("b", tier(1)) }, forbidden, page, true},
		"a robots.txt":             {robotsFile, nothing, forbidden, page, true},
		"not a robots.txt from another tier": {
			robotsFile, func(g *gateway) { g.set("b", tier(1)) }, forbidden, page, false,
		},
		"not through a removed proxy": {plain, func(g *gateway) { g.remove("a") }, forbidden, page, false},
		"not through a cordoned proxy": {
			plain, func(g *gateway) { g.set("a", cordoned) }, forbidden, page, false,
		},
		"not through a proxy in cooldown": {plain, func(g *gateway) { g.ban("a") }, forbidden, page, false},
		"not through a capped proxy":      {plain, func(g *gateway) { g.set("a", capped) }, forbidden, page, false},
		"not a URL that must not be fetched": {
			func(q *exits.Query) { q.Page.Use = ownership.NoRefetch }, nothing, forbidden, page, false,
		},
		"not a URL that belongs to its exit": {
			func(q *exits.Query) { q.Page.OwnExit = true }, nothing, forbidden, page, false,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.load("b", 1)
			g.controlsGet("a", forbidden)
			r := g.page(c.kind).gets("a").isRejected(c.rejection).passes()
			r.verdict()
			r.need.Exclusions.Unproven = []*exits.Try{r.try}

			before := len(g.sentControls())
			c.meanwhile(g)
			r.gets("b").receives(c.response)
			checked := false
			for _, control := range g.sentControls()[before:] {
				checked = checked || control.AsSent
			}
			expect(g, "checked", checked, c.checked)
		})
	}
}

// A shop may sign its download links for the exit that has fetched their page. It refuses a link
// through a, and the retry asks for the page's exit.
func TestRefusalWithoutAControl_IsNotCheckedAgainWithALinkThatMayBeSignedForItsExit(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*gateway)
		next      string
		checked   bool
	}{
		"the link works through the page's exit":                {func(*gateway) {}, "last", false},
		"that exit is gone, and the link works through another": {func(g *gateway) { g.remove("last") }, "b", true},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b last")
			last := g.tunnel(via("last")).gets("last").try.Ref()
			g.load("b", 1)
			g.controlsGet("a", forbidden)
			r := g.page(func(q *exits.Query) { q.LastExit = last }).gets("a").isRejected(forbidden).passes()
			r.verdict()
			r.need.Exclusions.Unproven = []*exits.Try{r.try}
			r.need.Returns = true

			before := len(g.sentControls())
			c.meanwhile(g)
			r.gets(c.next).receives(page)
			checked := slices.ContainsFunc(g.sentControls()[before:], func(control exits.ControlRequest) bool {
				return control.AsSent
			})
			expect(g, "checked", checked, c.checked)
		})
	}
}
