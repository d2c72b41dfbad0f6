package blocks_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// wantControlFor checks the control requests that follow a page with that response through e.
func wantControlFor(s *story, response site.Summary, e blocks.Exit, want ...string) {
	s.t.Helper()
	s.forget()
	s.meet(response, e, noGuess)
	s.wantControls(want...)
}

func inItsSection(f *fetch) { f.Origin.Class = scopes.ClassOf("shop.test", f.Path) }
func oneTryOnly(f *fetch)   { f.Origin.NoControls = true }

func TestTheControlIsTheBestRecentPage(t *testing.T) {
	for _, c := range []struct {
		name    string
		fetched []string
		want    string
	}{
		{"the latest page", []string{"/a", "/b"}, "/b?_"},
		{"a page rather than a later image", []string{"/a", "/b.png"}, "/a?_"},
		{"a page rather than an earlier image", []string{"/b.png", "/a"}, "/a?_"},
		{"a page rather than a query", []string{"/a", "/search?q=1"}, "/a?_"},
		{"not robots.txt", []string{"/robots.txt"}, "/?_"},
		{"not a missing page", []string{"/missing"}, "/?_"},
		{"not the target of OPTIONS", []string{"*"}, "/?_"},
		{"not a huge URL", []string{"/" + strings.Repeat("a", 4000)}, "/?_"},
		{"not a feed's only URL, which may be a cursor", []string{"/feed?after=1"}, "/?_"},
		{"nor that URL after robots.txt", []string{"/robots.txt", "/feed?after=1"}, "/?_"},
		{
			"a query once the crawl has had several",
			[]string{"/list?page=1", "/list?page=2", "/list?page=1"}, "/list?page=1&_",
		},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(okFile, under("/b.png"))
			s.reply(status404, under("/missing"))
			for _, path := range c.fetched {
				s.get(exitA, path)
			}
			wantControlFor(s, status403, exitA, c.want)
		})
	}

	tell(t, "a Site's controlPath as it is written", func(s *story) {
		s.warmUp(exitA)
		wantControlFor(s, status403, exitA, "/health")
	}, controlPath("/health"))
}

func TestAControlIsGivenUpWhenItIsOldOrNoLongerAllowed(t *testing.T) {
	for _, c := range []struct {
		name       string
		after      time.Duration
		unfit      bool
		laterImage bool
		want       string
	}{
		{"a page of six minutes ago", 6 * time.Minute, false, false, "/a?_"},
		{"any newer URL replaces it", 6 * time.Minute, false, true, "/b.png?_"},
		{"a page of eleven minutes ago, whose link may have expired", 11 * time.Minute, false, false, "/?_"},
		{"a page that has turned out to be polled", 0, true, false, "/?_"},
		{"any newer URL replaces that too", 0, true, true, "/b.png?_"},
	} {
		tell(t, c.name, func(s *story) {
			s.get(exitA, "/a")
			s.unfit["/a"] = c.unfit
			s.wait(c.after)
			if c.laterImage {
				s.request("/b.png").meet(okFile, exitA)
			}
			wantControlFor(s, status403, exitA, c.want)
		})
	}
}

func TestAURLWithAQueryIsAControlOnlyForItsOwnExitOrAVendorsIDs(t *testing.T) {
	tell(t, "links that are signed for an address", func(s *story) {
		s.get(exitA, "/file?for=a")
		s.get(exitB, "/file?for=b")
		wantControlFor(s, status403, exitA, "/file?for=a&_")
		wantControlFor(s, status403, exitC, "/?_")
	})

	tell(t, "a vendor's IDs, which cost nothing to replace", func(s *story) {
		ids := vendorIDs(3)
		s.get(ids[0], "/list?page=1")
		s.get(ids[1], "/list?page=2")
		wantControlFor(s, status403, ids[2], "/list?page=2&_")
	})
}

func TestARefusedControlIsRepeatedWithoutItsParameterUntilThatHasWorked(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(s *story)
		page   string
		want   []string
	}{
		{"no control has worked", func(*story) {}, "/a", []string{"/a?_", "/a"}},
		{"a page has worked with the parameter", func(s *story) { s.meet(status403, exitA) }, "/a", []string{"/a?_"}},
		{"a page has worked only without it", func(s *story) {
			s.reply(status403, pastCache, times(1))
			s.meet(status403, exitA)
		}, "/a", []string{"/a?_", "/a"}},
		{"only the front page has worked with it", func(s *story) {
			s.wait(11 * time.Minute)
			s.meet(status403, exitA)
		}, "/a", []string{"/a?_", "/a"}},
		{"a query may be signed", func(s *story) {
			s.meet(status403, exitA)
			s.wait(6 * time.Minute)
		}, "/a?sig=1", []string{"/a?sig=1&_", "/a?sig=1"}},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			c.before(s)
			s.get(exitB, c.page)
			s.reply(status403)
			wantControlFor(s, status403, exitB, c.want...)
		})
	}
}

func TestTheControlOfAPossibleLimitComesFromTheSameSection(t *testing.T) {
	for _, c := range []struct {
		name     string
		known    string
		response site.Summary
		separate bool
		want     string
	}{
		{"a limit on an API", "/api/1", status429, false, "/api/1?_"},
		{"a section without a known page", "/blog/1", status429, false, "/home?_"},
		{"a section of which only an image is known", "/api/1.png", status429, false, "/home?_"},
		{"a challenge, which is no limit", "/api/1", captcha, false, "/home?_"},
		{"a refusal", "/api/1", status403, false, "/api/1?_"},
		{"a limit, with a known query", "/api/1?key=1", status429, false, "/api/1?key=1&_"},
		{"a refusal, with a known query that may be used up", "/api/1?key=1", status403, false, "/home?_"},
		{
			"the same in a section that is known to have its own limit",
			"/api/1?key=1", status403, true, "/api/1?key=1&_",
		},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(okFile, under("/api/1.png"))
			s.get(exitA, c.known)
			s.get(exitA, "/home")
			if c.separate {
				s.site.Scope.Section = "/api"
			}
			s.request("/api/2", noGuess).meet(c.response, exitA)
			s.wantControls(c.want)
		}, inItsSection)
	}
}

func TestACrawlWithoutAFitPageFetchesTheFrontPageAsAPrecaution(t *testing.T) {
	frontPages := func(s *story) (n int) {
		for _, v := range s.controls {
			if v.path == "/" && v.Precautionary {
				n++
			}
		}
		return n
	}

	for _, c := range []struct {
		name            string
		options         []option
		page, frontPage site.Summary
		pages           int
		interval        time.Duration
		want            int
	}{
		{"three POSTs, as for a login", []option{asPost}, okPage, okPage, 3, 0, 0},
		{"a crawl of POSTs", []option{asPost}, okPage, okPage, 20, 0, 1},
		{"one that lasts eight minutes", []option{asPost}, okPage, okPage, 48, 10 * time.Second, 2},
		{"a front page that is refused, ever more rarely", []option{asPost}, okPage, status403, 20, 0, 3},
		{"a Site with a controlPath", []option{asPost, controlPath("/health")}, okPage, okPage, 20, 0, 0},
		{"a Site that allows one try", []option{asPost, oneTryOnly}, okPage, okPage, 20, 0, 0},
		{"a session, whose pages no other exit may fetch", []option{inSession}, okPage, okPage, 20, 0, 1},
		{"a session's images", []option{inSession}, okFile, okPage, 20, 0, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(c.page)
			s.reply(c.frontPage, toFrontPage)
			s.crawl(c.pages, c.interval, exitA)
			wantEqual(s, "front pages", frontPages(s), c.want)
		}, c.options...)
	}

	tell(t, "POSTs after a page, until that grows old", func(s *story) {
		s.warmUp(exitA)
		s.defaults = []option{asPost}
		s.crawl(20, time.Second, exitA)
		s.wantControls()
		s.wait(5 * time.Minute)
		s.crawl(4, time.Second, exitA)
		s.wantControls("/?_")
	})

	tell(t, "a check that was not sent is made up for at the next page", func(s *story) {
		s.reply(proxyFails, toFrontPage, times(1))
		s.crawl(5, 0, exitA)
		s.wantControls("/?_", "/?_")
	}, asPost)
}

func TestAPageOfALoginBecomesAControlOnceItHasWorkedWithoutTheLogin(t *testing.T) {
	for _, c := range []struct {
		name    string
		asGuest site.Summary
		want    string
	}{
		{"a public page", okPage, "/a?_"},
		{"a redirect to the login form", site.Summary{Grade: site.Redirected}, "/?_"},
		{"a private page", status403, "/?_"},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(c.asGuest, toControls, under("/a"))
			s.get(exitA, "/a")
			s.wantControls("/a")
			wantEqual(s, "precautionary", s.controls[0].Precautionary, true)
			wantControlFor(s, status403, exitA, c.want)
		}, withLogin(1))
	}

	tell(t, "one page is enough", func(s *story) {
		s.crawl(20, 0, exitA)
		s.wantControls("/page/1")
	}, withLogin(1))

	tell(t, "private pages are checked ever more rarely", func(s *story) {
		s.reply(status403, toControls)
		s.crawl(10, 0, exitA)
		s.wantControls("/page/1", "/page/2", "/page/4", "/page/8")
	}, withLogin(1))

	tell(t, "a page replaces an image", func(s *story) {
		s.reply(okFile, under("/b.png"))
		s.get(exitA, "/b.png")
		s.get(exitA, "/a")
		s.wantControls("/b.png", "/a")
	}, withLogin(1))

	tell(t, "a Site with a controlPath needs none", func(s *story) {
		s.get(exitA, "/a")
		s.get(exitA, "/health")
		s.wantControls()
	}, withLogin(1), controlPath("/health"))

	tell(t, "each section gets one", func(s *story) {
		for _, path := range []string{"/shop/1", "/shop/2", "/api/1", "/api/2"} {
			s.get(exitA, path)
		}
		s.wantControls("/shop/1", "/api/1")
	}, withLogin(1), inItsSection)

	tell(t, "but not each of a site's thousands of profiles", func(s *story) {
		for i := range 50 {
			s.get(exitA, fmt.Sprintf("/user%d/posts", i))
		}
		wantEqual(s, "controls", len(s.controls), 7)
	}, withLogin(1), inItsSection)
}

func TestThousandsOfExitsDisplaceNoControl(t *testing.T) {
	for path, exits := range map[string][]blocks.Exit{"/page/%d": list(2500), "/list?page=%d": vendorIDs(2500)} {
		tell(t, exits[0].Group, func(s *story) {
			s.get(exits[0], "/api/1", inItsSection)
			s.wait(6 * time.Minute)
			for i, e := range exits {
				s.get(e, fmt.Sprintf(path, i))
			}
			s.request("/api/2", inItsSection, noGuess).meet(status429, exits[0])
			s.wantControls("/api/1?_")
		})
	}
}

func TestOnlyTheControlItselfShowsThroughAnotherExitThatTheParameterWorks(t *testing.T) {
	for name, c := range map[string]struct {
		options []option
		want    []string
	}{
		"a public page": {nil, []string{"/c?_"}},
		"a session's page, for which the other exit fetches the front page": {
			[]option{inSession},
			[]string{"/c?_", "/c"},
		},
	} {
		tell(t, name, func(s *story) {
			s.get(exitB, "", asPost)
			s.get(exitA, "/a", c.options...)
			s.reply(timedOut, through(exitA))
			s.reply(status403, through(exitC))
			s.get(exitA, "")
			s.wait(20 * time.Second)
			s.get(exitB, "/c")
			s.forget()
			s.get(exitC, "")
			s.wantControls(c.want...)
		})
	}
}
