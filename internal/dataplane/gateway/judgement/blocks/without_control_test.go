package blocks_test

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// rejectionsToHold returns after how many new pages with that response e is held back, or 0 if
// twenty are not enough.
func rejectionsToHold(s *story, response site.Summary, e blocks.Exit, options ...option) int {
	for n := 1; n <= 20; n++ {
		s.meet(response, e, options...)
		if s.standing(e).Access != blocks.Open {
			return n
		}
	}
	return 0
}

func asRandomLink(f *fetch) { f.Use = ownership.AsLastChoice }

func TestWithoutAControlARunOfDifferentRequestsHoldsAnExitBack(t *testing.T) {
	for _, c := range []struct {
		name      string
		crawl     option
		response  site.Summary
		frontPage site.Summary
		exit      blocks.Exit
		facts     []string
		want      int
	}{
		{"an API for POSTs bans", asPost, status403, okPage, exitA, nil, 3},
		{"it fails", asPost, status503, okPage, exitA, nil, 3},
		{"it has forbidden single requests before", asPost, status403, okPage, exitA, []string{factBadURLs}, 6},
		{"it refuses a new exit", asPost, status403, okPage, exitB, nil, 10},
		{"it also refuses its front page, which has worked", asPost, status403, status403, exitA, nil, 1},
		{"a Site that allows one try bans", oneTryOnly, status403, okPage, exitA, nil, 10},
		{"it fails, which often passes", oneTryOnly, status503, okPage, exitA, nil, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(4, 0, exitA)
			s.knows(c.response, c.facts...)
			s.reply(c.frontPage, toFrontPage)
			wantEqual(s, "rejections", rejectionsToHold(s, c.response, c.exit, noGuess), c.want)
		}, c.crawl)
	}

	tell(t, "a crawl whose first POST has worked", func(s *story) {
		s.warmUp(exitA)
		wantEqual(s, "rejections", rejectionsToHold(s, status403, exitA), 3)
	}, asPost)

	tell(t, "POSTs that have never worked may all be forbidden", func(s *story) {
		s.wantVerdict(s.meet(status403, exitA), blocks.Forbidden)
	}, asPost)
	tell(t, "a single error of a POST often passes", func(s *story) {
		s.warmUp(exitA)
		s.wantVerdict(s.meet(status503, exitA, noGuess), blocks.Occasional)
	}, asPost)

	tell(t, "a front page that is challenged only once shows chance", func(s *story) {
		s.crawl(4, 0, exitA)
		s.reply(captcha, times(2))
		s.wantVerdict(s.get(exitA, ""), blocks.Occasional)
	}, asPost)

	tell(t, "POSTs beside pages have a control", func(s *story) {
		s.warmUp(exitA)
		s.wantVerdict(s.meet(status403, exitA, asPost), blocks.Forbidden)
	})

	tell(t, "a site that allows one try and fails for POSTs", func(s *story) {
		s.warmUp(exitA)
		wantEqual(s, "rejections", rejectionsToHold(s, status503, exitA), 0)
	}, asPost, oneTryOnly)
}

// refuseOnce has the site refuse those requests through exitA, each followed by a page.
func refuseOnce(s *story, paths ...string) {
	for _, path := range paths {
		s.request(path).meet(status403, exitA)
		s.wait(time.Millisecond)
		s.warmUp(exitA)
	}
}

func TestRequestsThatWereRefusedThroughAWorkingExitAreNoEvidenceAgain(t *testing.T) {
	tell(t, "a client repeats three forbidden POSTs", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x", "/y", "/z")
		s.crawl(20, 0, exitA)
		for _, path := range []string{"/x", "/y", "/z"} {
			s.wantVerdict(s.request(path).meet(status403, exitA), blocks.Forbidden)
		}
		s.wantAccess(exitA, blocks.Open)
	}, asPost)

	tell(t, "a new request is refused beside such a one", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x")
		fresh := s.meet(status403, exitA)
		s.wantVerdict(fresh, blocks.Unknown)
		wantEqual(s, "the new one is unproven", fresh.ExitNotCleared, true)
		again := s.request("/x").meet(status403, exitA)
		s.wantVerdict(again, blocks.Unknown)
		wantEqual(s, "the old one is unproven", again.ExitNotCleared, false)
	}, asPost)

	tell(t, "such a request at a site that refuses by chance", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x")
		s.knows(status403, factChance)
		s.wantVerdict(s.request("/x").meet(status403, exitA), blocks.Occasional)
		s.wantVerdict(s.meet(status403, exitA), blocks.Unknown)
	}, asPost)

	tell(t, "chance is rare beside the forbidden requests", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x")
		s.knows(status403, factChance, factBadURLs)
		s.wantVerdict(s.request("/x").meet(status403, exitA), blocks.Forbidden)
	}, asPost)

	tell(t, "many forbidden requests are no chance", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x", "/y", "/z")
		s.wantVerdict(s.request("/x").meet(status403, exitA), blocks.Forbidden)
	}, asPost)

	tell(t, "a page that was under way shows nothing about them", func(s *story) {
		s.crawl(4, 0, exitA)
		s.latency = 0
		s.request("/x").meet(status403, exitA)
		s.warmUp(exitA)
		s.wantVerdict(s.request("/x").meet(status403, exitA), blocks.Unknown)
	}, asPost)

	tell(t, "a refused page in between changes nothing", func(s *story) {
		s.crawl(4, 0, exitA)
		s.reply(proxyFails, toControls)
		s.request("/x").meet(status403, exitA)
		s.meet(status403, exitA, withLogin(1))
		s.wait(time.Millisecond)
		s.warmUp(exitA)
		s.crawl(20, 0, exitA)
		s.wantVerdict(s.request("/x").meet(status403, exitA), blocks.Forbidden)
	}, asPost)

	tell(t, "they do not cause a random link to be fetched again", func(s *story) {
		s.warmUp(exitA)
		refuseOnce(s, "/x", "/y")
		s.request("/x").meet(status403, exitA)
		s.request("/y").meet(status403, exitA)
		wantControlFor(s, status403, exitA, "/?_")
	}, asRandomLink)

	tell(t, "only a new request confirms the ban of a paused exit", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x")
		rejectionsToHold(s, status403, exitA)
		s.crawl(20, time.Second, exitB)
		s.request("/x").meet(status403, exitA)
		wantEffects[blocks.Ban](s, 0)
		s.crawl(20, time.Second, exitB)
		s.meet(status403, exitA)
		wantEffects[blocks.Ban](s, 1)
	}, asPost)

	tell(t, "they do not make another group unpromising", func(s *story) {
		s.crawl(4, 0, exitA)
		refuseOnce(s, "/x")
		for _, e := range list(3) {
			s.request("/x").meet(status403, e)
		}
		wantEqual(s, "unpromising", s.site.Group("list").Unpromising, false)
	}, asPost)
}

func TestARefusalWithoutAControlIsOccasionalOnlyUnderAKnownLimitOnSuchRequests(t *testing.T) {
	tell(t, "an API for POSTs limits with 403", func(s *story) {
		s.crawl(4, 0, exitA)
		s.knows(status403, factLimit)
		s.wantVerdict(s.meet(status403, exitA, noGuess), blocks.Occasional)
	}, asPost)

	tell(t, "a page's control has only failed", func(s *story) {
		s.warmUp(exitA)
		s.knows(status403, factLimit)
		s.reply(proxyFails, toControls)
		s.wantVerdict(s.meet(status403, exitA, noGuess), blocks.Unknown)
	})

	tell(t, "the control of a new exit gets an error", func(s *story) {
		s.warmUp(exitA)
		s.reply(status502, toControls)
		s.wantVerdict(s.meet(status403, exitB), blocks.Unknown)
	})
}

func TestARandomLinkIsFetchedAgainOnlyToKeepARunOfRefusalsFromPausingItsExit(t *testing.T) {
	for _, c := range []struct {
		name         string
		link         string
		first, again site.Summary
		options      []option
		want         []string
		access       blocks.Access
	}{
		{"expired links", "/d/8f3a", okPage, okPage, nil, []string{"/?_", "/d/8f3a?_"}, blocks.Open},
		{"a ban", "/d/8f3a", okPage, status403, nil, []string{"/?_", "/d/8f3a?_"}, blocks.AwaitsTest},
		{
			"the link has become a file, which anybody may get", "/d/8f3a", okPage,
			okFile, nil, []string{"/?_", "/d/8f3a?_"}, blocks.AwaitsTest,
		},
		{"the link was a file", "/d/8f3a", okFile, okFile, nil, []string{"/?_"}, blocks.AwaitsTest},
		{
			"the link is huge", "/d/" + strings.Repeat("a", 4000), okPage, okPage,
			nil, []string{"/?_"}, blocks.AwaitsTest,
		},
	} {
		tell(t, c.name, func(s *story) {
			s.get(exitA, "/form", asPost)
			s.request(c.link).meet(c.first, exitA)
			s.reply(c.again, under(c.link))
			s.meet(status403, exitA)
			s.meet(status403, exitA)
			s.wantControls("/?_", "/?_")
			wantControlFor(s, status403, exitA, c.want...)
			s.wantAccess(exitA, c.access)
		}, asRandomLink)
	}

	tell(t, "a refused link counts as a control once links have worked twice", func(s *story) {
		s.warmUp(exitA)
		for range 3 {
			s.meet(status403, exitA)
		}
		s.reply(status403, under("/page"))
		s.get(exitA, "")
		s.get(exitA, "")
		wantEqual(s, "explained", s.get(exitA, "").IsExplained(), true)
	}, asRandomLink)

	tell(t, "a refused link confirms three refusals, even at a site with forbidden requests", func(s *story) {
		s.warmUp(exitA)
		s.knows(status403, factBadURLs)
		s.reply(status403, under("/page"))
		wantEqual(s, "rejections", rejectionsToHold(s, status403, exitA), 3)
	}, asRandomLink)

	tell(t, "ordinary pages do not use the link", func(s *story) {
		s.get(exitA, "/d/8f3a", asRandomLink)
		s.reply(status403)
		s.get(exitA, "")
		s.get(exitA, "")
		wantControlFor(s, status403, exitA, "/?_")
	})
}

func TestTheOperatorIsToldOfACrawlThatNeedsAControlPath(t *testing.T) {
	for _, c := range []struct {
		name     string
		pages    int
		response site.Summary
		exit     blocks.Exit
		options  []option
		told     bool
	}{
		{"a refused POST", 4, status403, exitA, nil, true},
		{"an error", 4, status503, exitA, nil, false},
		{"an exit that has never worked", 4, status403, exitB, nil, false},
		{"cookies of another address", 4, status403, exitA, []option{withOldCookies}, false},
		{"a Site that has one", 4, status403, exitA, []option{controlPath("/health")}, false},
		{"a refusal after the first POST", 1, status403, exitA, nil, false},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(c.pages, 0, exitA)
			s.meet(c.response, c.exit, append(c.options, noGuess)...)
			s.crawl(4, 0, exitA)
			wantEqual(s, "told", s.finding(gatewayapi.NoControl) != nil, c.told)
		}, asPost)
	}
}

func TestTheFrontPageIsNotFetchedWhereItsAnswerIsKnown(t *testing.T) {
	tell(t, "it was refused to another new exit of the group", func(s *story) {
		s.reply(status403)
		wantControlFor(s, status403, exitA, "/?_")
		wantControlFor(s, status403, exitB)
	})

	tell(t, "an exit that has worked still fetches it", func(s *story) {
		s.get(exitB, "", asPost)
		s.reply(status403)
		s.get(exitA, "")
		wantControlFor(s, status403, exitB, "/?_")
	})

	for _, c := range []struct {
		name     string
		response site.Summary
		pages    int
		controls int
	}{
		{"a request goes from exit to exit at a site that serves none", status403, 0, 2},
		{"a site that has served a page", status403, 1, 3},
		{"a limit", status429, 0, 3},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(c.pages, 0, list(1)...)
			s.reply(c.response, toClients)
			s.request("", noGuess).failThrough(exitA, exitB, exitC)
			wantEqual(s, "controls", len(s.controls), c.controls)
		})
	}
}

func TestALimitThatHasCoveredTheFrontPageEndsWhenThatWorks(t *testing.T) {
	s := newStory(t, asPost, noGuess)
	s.crawl(4, 0, exitA)
	s.reply(status429, under("/trap"))
	s.reply(status429, times(2))
	trap := s.request("/trap")
	s.wantVerdict(trap.try(exitA), blocks.Paused)
	s.knows(status429, factBadURLs)
	s.wait(time.Second)
	s.wantVerdict(trap.try(exitA), blocks.Occasional)
	s.wantAccess(exitA, blocks.Open)
}

func TestAnUnprovenRefusalIsCheckedAgainOnceItsURLHasWorkedElsewhere(t *testing.T) {
	page := blocks.Control{Path: "/item", Source: blocks.Fetched}
	for _, c := range []struct {
		name      string
		hasWorked bool
		refusals  int
		control   blocks.Control
		recovers  bool
		want      []string
		access    blocks.Access
	}{
		{"the page is the control", true, 1, page, false, []string{"/item"}, blocks.AwaitsTest},
		{"also after several refusals", true, 3, page, false, []string{"/item"}, blocks.AwaitsTest},
		{"unless the exit has never worked", false, 3, page, false, nil, blocks.Excluded},
		{"a page that cannot be a control", true, 1, blocks.Control{}, false, nil, blocks.Open},
		{"the same after several refusals", true, 3, blocks.Control{}, false, nil, blocks.AwaitsTest},
		{"the exit has been served meanwhile", true, 1, page, true, nil, blocks.Open},
	} {
		tell(t, c.name, func(s *story) {
			s.get(exitB, "", asPost)
			if c.hasWorked {
				s.get(exitA, "", asPost)
			}

			var last *blocks.RejectedTry
			for range c.refusals {
				last = s.meet(status403, exitA)
			}

			if c.recovers {
				s.warmUp(exitA)
			}
			s.forget()
			s.reply(status403, through(exitA), under("/item"), func(v visit) bool { return v.AsSent })
			s.observe(blocks.ServedElsewhere{RejectedTry: last, Control: c.control})
			s.sendControls()
			s.wantControls(c.want...)
			s.wantAccess(exitA, c.access)
		})
	}

	tell(t, "an exit that was paused meanwhile gets no further control", func(s *story) {
		s.get(exitA, "", asPost)
		refused := s.meet(status403, exitA)
		s.meet(status429, exitA)
		s.forget()
		s.observe(blocks.ServedElsewhere{RejectedTry: refused, Control: page})
		wantEffects[blocks.SendControls](s, 0)
	})
}

func TestAFrontPageThatWasLimitedClearsItsExitOfNoRefusal(t *testing.T) {
	s := newStory(t, asPost, noGuess)
	s.crawl(4, 0, exitA)
	s.reply(status429, times(2))
	s.get(exitA, "")
	s.wait(time.Second)
	s.wantVerdict(s.meet(status403, exitA), blocks.Unknown)
}
