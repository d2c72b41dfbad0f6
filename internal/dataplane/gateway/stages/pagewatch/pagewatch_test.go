package pagewatch_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

var (
	// product has one title and one size for all URLs, so that it could be taken for the block page.
	product = titled("Shop", strings.Repeat("A real product. ", 200))
	holdOn  = titled("Hold on", "We are checking your network")
	cookie  = message.Field{Name: "Cookie", Value: "a=b"}
)

// forExitA serves block to one of the two exits.
func forExitA(block page) func(visit) page {
	return func(v visit) page {
		if v.proxy == "ns/a" {
			return block
		}
		return product
	}
}

func afterTenPages(block page) func(visit) page {
	return func(v visit) page {
		if v.earlier >= 10 {
			return block
		}
		return product
	}
}

func TestStage_ReportsABlockPageWithATextThatNoGoodPageHas(t *testing.T) {
	holdOnFound := gatewayapi.Page{Title: "Hold on", RuleText: "<title>Hold on</title>"}
	for name, c := range map[string]struct {
		serve  func(visit) page
		fields []message.Field
		want   gatewayapi.Page
	}{
		"one exit is blocked":         {serve: forExitA(holdOn), want: holdOnFound},
		"all exits are blocked later": {serve: afterTenPages(holdOn), want: holdOnFound},
		"one exit of a login is blocked": {
			serve: forExitA(holdOn), fields: []message.Field{cookie}, want: holdOnFound,
		},
		"all exits of a login are blocked": {
			serve: afterTenPages(holdOn), fields: []message.Field{cookie}, want: holdOnFound,
		},
		"it has the title of good pages": {
			serve: forExitA(titled("Shop", "We are checking")),
			want:  gatewayapi.Page{Title: "Shop", RuleText: "We are checking"},
		},
		"it has only a script": {
			serve: forExitA(page{html: "<html><script>startTheChallenge()</script>"}),
			want:  gatewayapi.Page{RuleText: "startTheChallenge"},
		},
		"its title has control characters": {
			serve: forExitA(titled("'$(x)\x1b\n&lt;b>", "We are checking")),
			want:  gatewayapi.Page{Title: "'$(x) <b>", RuleText: "We are checking"},
		},
		"it is a redirect": {
			serve: forExitA(page{location: "/verify"}),
			want:  gatewayapi.Page{Redirect: true, RuleText: "/verify"},
		},
		"its redirect may contain a secret": {
			serve: forExitA(page{location: "/verify/0123456789abcdef"}), want: gatewayapi.Page{Redirect: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCrawl(t, c.serve, func(t *testing.T, cr *crawl) {
				cr.getPages(100, c.fields...)
				want := gatewayapi.Finding{
					Namespace: exitstest.Namespace, Host: exitstest.Host,
					Principal: exitstest.Principal, Conclusion: gatewayapi.UnknownPage,
					Sign: "200", Responses: cr.otherPages, Page: c.want,
				}
				if c.want.Redirect {
					want.Sign = "302"
				}

				if got := cr.finding(); got != want {
					t.Errorf("got %+v\nwant %+v", got, want)
				}
			})
		})
	}
}

func TestStage_ChecksOrdinarySitesRarelyAndReportsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		common page
		fields []message.Field
	}{
		"a single-page app":    {common: page{html: `<html><title>App</title><div id="root"></div>`}},
		"soft 404s":            {common: titled("Not found", "This product is gone")},
		"empty search results": {common: titled("Search", "Nothing matches your search")},
		"an article about captchas": {
			common: titled("How a captcha works", "Access denied. Verify that you are human."),
		},
		"a login page": {
			common: titled("Members", `<input type="password">`), fields: []message.Field{cookie},
		},
		"a redirect to a login": {common: page{location: "/login"}, fields: []message.Field{cookie}},
	} {
		t.Run(name, func(t *testing.T) {
			const pages = 200
			serve := func(v visit) page {
				if v.number < 50 && v.number%3 == 0 && v.hasCookie == (c.fields != nil) {
					return product
				}
				return c.common
			}
			withCrawl(t, serve, func(t *testing.T, cr *crawl) {
				cr.getPages(pages, c.fields...)
				cr.wantConclusion("")
				if n := len(cr.checks); n == 0 || n > pages/20 {
					t.Errorf("%d pages have caused %d checks, want at least one and at most 5%%", pages, n)
				}
			})
		})
	}
}

func TestStage_ChecksThroughTheBlockedExitWithoutSecretsAndCountsTheCheck(t *testing.T) {
	withCrawl(t, forExitA(holdOn), func(t *testing.T, cr *crawl) {
		agent := message.Field{Name: "User-Agent", Value: "crawler"}
		cr.getPages(100, cookie, agent, message.Field{Name: "Authorization", Value: "Bearer 1"})
		var pins []string
		for _, check := range cr.checks {
			pins = append(pins, check.From.Pin)
			if !slices.Equal(check.Fields, []message.Field{agent}) {
				t.Errorf("a check has the fields %v", check.Fields)
			}
		}

		// The second request shows that the missing login is not the cause.
		if counted := cr.fleet.Usage.Totals().Controls; !slices.Equal(pins, []string{"ns/a", "ns/b"}) || counted != 2 {
			t.Errorf("the checks have used %v and %d are counted, want one through each exit", pins, counted)
		}
	})
}

func TestStage_SendsNoCheckThatItMustNot(t *testing.T) {
	for name, c := range map[string]struct {
		site   site.Spec
		change func(*pipeline.Request)
	}{
		"the Site allows one try": {site: site.Spec{MaxTries: 1}},
		"a rule says that it is fine": {
			site: site.Spec{Rules: []site.Rule{{Match: site.Match{BodyContains: "Hold on"}, Result: site.OK}}},
		},
		"the requests are POSTs": {
			change: func(req *pipeline.Request) { req.Method = http.MethodPost },
		},
		"the client has pinned a proxy": {
			change: func(req *pipeline.Request) { req.From.Pin = "ns/a" },
		},
		"the URLs have credentials": {
			change: func(req *pipeline.Request) { req.Path += "?token=1" },
		},
		"a filter rejects the check": {
			change: func(req *pipeline.Request) { req.Filters = filters{failure.HostNotAllowed} },
		},
		"the good pages belong to a session on another exit": {
			change: func(req *pipeline.Request) { req.From.Session = "s" },
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCrawl(t, forExitA(holdOn), func(t *testing.T, cr *crawl) {
				cr.fleet.SetSite(c.site)
				cr.change = c.change
				cr.getPages(100)
				cr.wantConclusion("")
				if len(cr.checks) > 0 {
					t.Errorf("%d checks were sent", len(cr.checks))
				}
			})
		})
	}
}

func TestStage_ChecksOnlyTheControlPathOfASiteThatHasOne(t *testing.T) {
	withCrawl(t, forExitA(holdOn), func(t *testing.T, cr *crawl) {
		cr.fleet.SetSite(site.Spec{ControlPath: "/control"})
		cr.getPages(100)
		if len(cr.checks) != 1 || cr.checks[0].Path != "/control" {
			t.Errorf("got %d checks, want one for /control", len(cr.checks))
		}
	})
}

func TestStage_WithdrawsTheFindingOfABlockPage(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*crawl)
		want gatewayapi.Conclusion
	}{
		"not within an hour":          {func(cr *crawl) { cr.clock.Step(time.Hour) }, gatewayapi.UnknownPage},
		"an hour after its last copy": {func(cr *crawl) { cr.clock.Step(time.Hour + time.Second) }, ""},
		"once the Site is changed":    {func(cr *crawl) { cr.fleet.SetSite(site.Spec{MaxTries: 3}) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withCrawl(t, forExitA(holdOn), func(_ *testing.T, cr *crawl) {
				cr.getPages(100)
				cr.wantConclusion(gatewayapi.UnknownPage)
				c.then(cr)
				cr.wantConclusion(c.want)
			})
		})
	}
}

func TestStage_ReportsARuleThatMatchesEveryResponseUntilAPagePasses(t *testing.T) {
	served := product
	withCrawl(t, func(visit) page { return served }, func(t *testing.T, cr *crawl) {
		cr.fleet.SetSite(site.Spec{Rules: []site.Rule{{Match: site.Match{BodyContains: "Shop"}, Result: site.Banned}}})
		cr.getPages(site.DefaultMaxTries - 1)
		cr.wantConclusion("")
		cr.getPages(1)
		if got := cr.finding(); got.Conclusion != gatewayapi.RuleMatchesAll ||
			got.Sign != "rules[0]" || got.Responses != site.DefaultMaxTries {
			t.Errorf("got %+v, want a finding that names the rule and counts its matches", got)
		}

		served = titled("About", "This page passes")
		cr.getPages(1)
		served = product
		cr.getPages(10)
		cr.wantConclusion("")
	})
}

func TestStage_ExcusesAnExpectedTextOnlyByAPageWithinItsPath(t *testing.T) {
	for passed, want := range map[string]gatewayapi.Conclusion{"/list": gatewayapi.RuleMatchesAll, "/page/0": ""} {
		served := titled("Shop", "The price is low")
		withCrawl(t, func(visit) page { return served }, func(_ *testing.T, cr *crawl) {
			cr.fleet.SetSite(site.Spec{Expect: []site.ExpectedText{{Text: "price", PathPrefix: "/page/"}}})
			cr.get(passed)
			served = product
			cr.getPages(site.DefaultMaxTries)
			cr.wantConclusion(want)
		})
	}
}
