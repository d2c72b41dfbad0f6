package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func withOldCookies(f *fetch) { f.OldCookies = true }

func TestAnEarlierTryIsAStrikeUnlessItsExitIsTheLikelyCause(t *testing.T) {
	for _, c := range []struct {
		name      string
		response  site.Summary
		exit      blocks.Exit
		meanwhile func(s *story)
		strikes   int
	}{
		{"an error", status502, exitA, nil, 1},
		{"a limit without a control", status429, exitA, nil, 1},
		{"a stated end", retryAfter(status429, time.Second), exitA, nil, 0},
		{"an exit that has never worked", status429, exitC, nil, 0},
		{"a control has failed there since", status502, exitA, func(s *story) {
			s.reply(status502, through(exitA))
			s.get(exitA, "")
		}, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			page := s.request("")
			page.meet(c.response, c.exit)
			if c.meanwhile != nil {
				c.meanwhile(s)
			}
			wantEqual(s, "strikes", page.meet(status500, exitB).Strikes, c.strikes)
		})
	}
}

func TestAURLWithALongEndGetsAControlBeforeItPausesASecondNewExit(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.reply(retryAfter(status429, time.Hour), under("/trap"))
	s.wantVerdict(s.request("/trap").failThrough(exitB, exitC), blocks.Occasional)
	s.wantAccess(exitC, blocks.Open)
}

func TestARefusedURLMayHaveMetALimitThatItsControlGotPast(t *testing.T) {
	statesEnd := retryAfter(status403, time.Second)
	for _, c := range []struct {
		name     string
		known    option
		response site.Summary
		others   int
		options  []option
		facts    []string
		want     blocks.Verdict
	}{
		{"it is the third refused URL", noGuess, status403, 2, nil, nil, blocks.Occasional},
		{"it has been told an end", noGuess, statesEnd, 0, nil, nil, blocks.Occasional},
		{"such URLs have never worked", noGuess, statesEnd, 0, nil, []string{factBadURLs}, blocks.Forbidden},
		{
			"the third POST, which pages say little about", noGuess, status403, 2,
			[]option{asPost}, nil, blocks.Forbidden,
		},
		{"the third URL, with only the front page", asPost, status403, 2, nil, nil, blocks.Forbidden},
		{"the same for a login", asPost, status403, 2, []option{withLogin(1)}, nil, blocks.Occasional},
		{"an end, with only the front page", asPost, statesEnd, 0, nil, nil, blocks.Occasional},
		{"a known limit, with only the front page", asPost, status403, 0, nil, []string{factLimit}, blocks.Occasional},
	} {
		tell(t, c.name, func(s *story) {
			s.get(exitA, "", c.known)
			s.knows(c.response, c.facts...)
			for range c.others {
				s.meet(c.response, exitA)
			}
			s.wantVerdict(s.meet(c.response, exitA, append(c.options, noGuess)...), c.want)
		})
	}
}

func TestFourRejectedURLsPauseTheirLoginOnlyWithTheSignOfALimit(t *testing.T) {
	byRule := site.Summary{Outcome: site.Limited, Name: "rule", Temporary: true}
	for response, want := range map[site.Summary]blocks.Verdict{
		status403: blocks.Paused, byRule: blocks.Paused, status500: blocks.Occasional,
	} {
		tell(t, response.Name, func(s *story) {
			s.warmUp(exitA)
			for range 3 {
				s.meet(response, exitA)
			}
			s.wantVerdict(s.meet(response, exitA), want)
		}, withLogin(1), noGuess)
	}
}

func TestOnlyAnErrorThatItsControlEscapesIsReportedAsOne(t *testing.T) {
	for response, want := range map[site.Summary]bool{status503: true, status403: false} {
		tell(t, response.Name, func(s *story) {
			s.warmUp(exitA)
			s.knows(response, factChance)
			s.wantVerdict(s.meet(response, exitA, noGuess), blocks.Occasional)
			wantEqual(s, "reported", s.finding(gatewayapi.Errs) != nil, want)
		})
	}
}

func TestARequestGetsMoreTriesTheMoreWorkingURLsTheSiteRejects(t *testing.T) {
	for _, c := range []struct {
		name      string
		facts     []string
		failed    int
		recovered int
		excused   int
	}{
		{"a healthy site", nil, 0, 0, 0},
		{"two other URLs have just failed", nil, 2, 0, 3},
		{"six have, but none has worked since", nil, 6, 0, 3},
		{"a URL has worked after such a rejection", []string{factChance}, 0, 0, 3},
		{"the site limits with that status", []string{factLimit}, 0, 0, 3},
		{"the limit has just rejected six URLs", []string{factLimit}, 6, 0, 5},
		{"a site with broken pages", []string{factBadURLs}, 2, 0, 0},
		{"one of its pages has recovered", []string{factBadURLs}, 0, 1, 0},
		{"two have", []string{factBadURLs}, 0, 2, 3},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.knows(status429, c.facts...)
			for range c.failed {
				s.meet(status429, exitA)
			}

			for range c.recovered {
				page := s.request("")
				page.meet(status429, exitA)
				page.try(exitA)
			}

			s.reply(status429, under("/item"))
			last := s.request("/item").failThrough(exitA, exitA, exitA, exitA, exitA)
			wantEqual(s, "excused of five tries", last.ExtraTries, c.excused)
		}, noGuess)
	}

	tell(t, "tries without a control are excused too, but not those that a pause has made free", func(s *story) {
		s.warmUp(exitA, exitB, exitC)
		s.knows(status503, factChance)
		s.reply(status429, through(exitC))
		page := s.request("")
		page.meet(status503, exitA)
		noGuess(page)
		s.wantVerdict(page.try(exitC), blocks.Paused)
		wantEqual(s, "excused", page.meet(status503, exitB).ExtraTries, 2)
	})

	tell(t, "pages that have recovered from another error", func(s *story) {
		s.warmUp(exitA)
		for range 2 {
			page := s.request("")
			page.meet(status502, exitA)
			page.try(exitA)
		}
		s.knows(status429, factBadURLs)
		wantEqual(s, "excused", s.meet(status429, exitA).ExtraTries, 0)
	}, noGuess)

	tell(t, "a limited login at a site with broken pages", func(s *story) {
		limitLogin(s, status503)
		s.crawl(20, 0, exitA)
		s.knows(status503, factBadURLs)
		wantEqual(s, "excused before a URL has recovered", s.meet(status503, exitA, withLogin(1)).ExtraTries, 0)
		s.get(exitA, "", withLogin(1))
		s.knows(status503, factChance)
		wantEqual(s, "excused afterwards", s.meet(status503, exitA, withLogin(1)).ExtraTries, 1)
		wantEqual(s, "excused for a guest", s.meet(status503, exitA).ExtraTries, 0)
	})
}

func TestARefusalThatNoControlExplainsGetsNoExtraTriesWhereThoseHaveNotHelped(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		facts    []string
		excused  int
	}{
		{"a site that may have begun to limit", status403, nil, 1},
		{"a site with forbidden pages", status403, []string{factBadURLs}, 0},
		{"a stated end", retryAfter(status403, time.Second), []string{factBadURLs}, 1},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.knows(c.response, c.facts...)
			s.reply(proxyFails, toControls)
			for range 5 {
				s.meet(c.response, exitA)
			}
			wantEqual(s, "excused", s.meet(c.response, exitA).ExtraTries, c.excused)
		})
	}
}

func TestTriesInARowThroughOneExitCountAsOneAgainstTheirURL(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		exits    []blocks.Exit
		facts    []string
		excused  int
	}{
		{"a limit may have rejected all three", status503, []blocks.Exit{exitA, exitA, exitA}, nil, 2},
		{"two exits have rejected it", status503, []blocks.Exit{exitA, exitB, exitA}, nil, 0},
		{"no server limits with 500", status500, []blocks.Exit{exitA, exitA, exitA}, nil, 0},
		{"a site with broken pages", status503, []blocks.Exit{exitA, exitA, exitA}, []string{factBadURLs}, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			s.knows(c.response, c.facts...)
			s.reply(c.response, toClients)
			wantEqual(s, "excused", s.request("").failThrough(c.exits...).ExtraTries, c.excused)
		})
	}

	tell(t, "tries that have had their controls count fully", func(s *story) {
		s.get(exitA, "", asPost)
		s.reply(status403, toClients)
		wantEqual(s, "excused", s.request("").failThrough(exitA, exitA).ExtraTries, 0)
	})
}

func TestOldCookiesAreBlamedAtOnceUnlessTheExitIsTheCause(t *testing.T) {
	tell(t, "the control works", func(s *story) {
		s.warmUp(exitA)
		got := s.meet(status403, exitA, withOldCookies)
		wantEqual(s, "the judgement", got.Diagnosis, blocks.Diagnosis{
			Verdict: blocks.Forbidden, BlamesRequest: true, Final: true,
			Rule: "AfterControl/exit-works-and-url-is-refused", BlamesCookies: true,
			LastTryRule: "LastTry/old-cookies-are-refused",
		})
	})

	tell(t, "the control is refused", func(s *story) {
		s.warmUp(exitA)
		s.reply(status403)
		wantEqual(s, "final", s.get(exitA, "", withOldCookies).Final, false)
	})

	tell(t, "many such refusals do not look like a limit", func(s *story) {
		s.warmUp(exitA)
		for range 3 {
			s.meet(status403, exitA, withOldCookies)
		}
		s.wantVerdict(s.meet(status403, exitA), blocks.Forbidden)
	})
}

// hasLearned reports whether the gateway tells the others that it has just found that fact.
func hasLearned(s *story, meaning string) bool {
	var r gatewayapi.Report
	s.table.ReportToPeers(&r, false, s.now)
	return slices.ContainsFunc(r.Rejecting, func(told gatewayapi.RejectingSite) bool {
		return slices.ContainsFunc(told.Facts, func(f gatewayapi.SiteFact) bool { return f.Meaning == meaning })
	})
}

func TestARequestThatIsGivenBackShowsABadURLOnlyIfItsExitWorks(t *testing.T) {
	for _, c := range []struct {
		name           string
		options        []option
		control        site.Summary
		atOnce, atLast bool
	}{
		{"a forbidden page", nil, okPage, true, true},
		{"a refused exit", nil, status403, false, false},
		{"old cookies", []option{withOldCookies}, okPage, false, false},
		{"a page whose control has failed", nil, proxyFails, true, true},
		{"a POST whose control works", []option{asPost}, okPage, true, true},
		{"a POST that only the exit's next page explains", []option{asPost}, proxyFails, false, true},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.reply(c.control, toControls)
			page := s.request("", c.options...)
			page.meet(status403, exitA)
			page.giveBack()
			wantEqual(s, "learned at once", hasLearned(s, factBadURLs), c.atOnce)
			s.warmUp(exitA)
			wantEqual(s, "learned after the next page", hasLearned(s, factBadURLs), c.atLast)
		})
	}

	tell(t, "a first POST, which the front page has shown to be forbidden", func(s *story) {
		s.reply(status403, toClients)
		s.request("").failThrough(exitA)
		wantEqual(s, "learned", hasLearned(s, factBadURLs), true)
	}, asPost)

	tell(t, "a POST whose exit has been served meanwhile", func(s *story) {
		s.warmUp(exitA)
		post := s.request("")
		post.meet(status403, exitA)
		s.warmUp(exitA)
		post.giveBack()
		wantEqual(s, "learned", hasLearned(s, factBadURLs), true)
	}, asPost)
}

func TestAURLIsReportedAsCertainlyForbiddenOnlyAfterATrueControl(t *testing.T) {
	for name, c := range map[string]struct {
		known  option
		unsure bool
	}{"a page": {noGuess, false}, "the front page": {asPost, true}} {
		tell(t, name, func(s *story) {
			s.get(exitA, "", c.known)
			s.reply(status403, under("/admin"))
			s.request("/admin").failThrough(exitA, exitA)
			wantEqual(s, "unsure", s.finding(gatewayapi.Forbids).Unsure, c.unsure)
		})
	}
}

func TestOldCookiesGetNoFurtherTryIfTheirControlShowsNothing(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.reply(proxyFails, toControls)

	got := s.meet(status403, exitA, withOldCookies)
	s.wantVerdict(got, blocks.Unknown)
	wantEqual(s, "final", got.Final, true)
	wantEqual(s, "the cookies are blamed", got.BlamesCookies, false)
}
