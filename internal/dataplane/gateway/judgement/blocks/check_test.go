package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestWhatTheControlOfAnExitThatHasWorkedShows(t *testing.T) {
	const none = ""
	for _, c := range []struct {
		name     string
		known    string
		response site.Summary
		controls []site.Summary
		options  []option
		verdict  blocks.Verdict
		unproven bool
		access   blocks.Access
	}{
		{
			"a controlPath works", "/a", status403, nil,
			[]option{controlPath("/health")}, blocks.Forbidden, false, blocks.Open,
		},
		{"a page works during a 429", "/a", status429, nil, nil, blocks.Occasional, false, blocks.Open},
		{"a limit leaves out images", "/a.png", status429, nil, nil, blocks.Paused, false, blocks.AwaitsTest},
		{"a limit leaves out the front page", none, status429, nil, nil, blocks.Paused, false, blocks.AwaitsTest},
		{"a ban may leave out the front page", none, status403, nil, nil, blocks.Forbidden, true, blocks.Open},
		{
			"the front page is limited too", none, status429,
			[]site.Summary{status429}, nil, blocks.Paused, false, blocks.AwaitsTest,
		},
		{
			"the front page fails too", none, status503, []site.Summary{status503},
			nil, blocks.Paused, false, blocks.AwaitsTest,
		},
		{"the front page works during an error", none, status503, nil, nil, blocks.Occasional, false, blocks.Open},
		{
			"the front page may be refused to everybody", none, status403,
			[]site.Summary{status403}, nil, blocks.Unknown, true, blocks.Open,
		},
		{
			"a forbidden page's control meets a limit", "/a", status403,
			[]site.Summary{status429}, nil, blocks.Occasional, false, blocks.AwaitsTest,
		},
		{
			"a refusal's control gets an error", "/a", status403,
			[]site.Summary{status502}, nil, blocks.Occasional, false, blocks.Open,
		},
		{
			"the front page may always get that error", none, status403,
			[]site.Summary{status502}, nil, blocks.Unknown, true, blocks.Open,
		},
		{
			"the control's proxy fails", "/a", status403,
			[]site.Summary{proxyFails}, nil, blocks.Unknown, true, blocks.Open,
		},
		{
			"the control gets a 5xx that is taken as it is", "/a", status403,
			[]site.Summary{{Grade: site.Erred}}, nil, blocks.Unknown, true, blocks.Open,
		},
		{
			"an image is refused only with the parameter", "/a.png", status403,
			[]site.Summary{status403}, nil, blocks.Occasional, true, blocks.Open,
		},
		{
			"a signed URL is refused only with it", "/a?sig=1", status403,
			[]site.Summary{status403}, nil, blocks.Unknown, true, blocks.Open,
		},
		{
			"a login's first control is unlucky", "/a", status429, []site.Summary{status429},
			[]option{withLogin(1)}, blocks.Occasional, false, blocks.Open,
		},
		{
			"the same with an image", "/a.png", status429, []site.Summary{status429},
			[]option{withLogin(1)}, blocks.Occasional, false, blocks.Open,
		},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(okFile, under("/a.png"))
			s.get(exitA, "/earlier", asPost)
			if c.known != none {
				s.get(exitA, c.known)
			}

			for _, response := range c.controls {
				s.reply(response, toControls, times(1))
			}
			got := s.meet(c.response, exitA, append(c.options, noGuess)...)
			s.wantVerdict(got, c.verdict)
			wantEqual(s, "unproven", got.ExitNotCleared, c.unproven)
			s.wantAccess(exitA, c.access)
		})
	}
}

func TestAnImageClearsAnExitOfAServerError(t *testing.T) {
	s := newStory(t)
	s.reply(okFile, under("/a.png"))
	s.get(exitA, "/a.png")
	wantControlFor(s, status502, exitA, "/a.png?_")
	s.wantVerdict(s.meet(status502, exitA), blocks.ProbablyOccasional)
}

func TestASecondControlIsSentOnlyIfAMistakeWouldBeCostly(t *testing.T) {
	one, two := []string{"/health"}, []string{"/health", "/health"}
	login := []option{withLogin(1)}
	for _, c := range []struct {
		name     string
		response site.Summary
		options  []option
		before   func(s *story)
		want     []string
	}{
		{"a refusal only pauses", status403, nil, nil, one},
		{"a challenge bans", captcha, nil, nil, two},
		{
			"a refusal bans after a recent ban", status403, nil,
			func(s *story) { s.banThrough(status403, exitB, exitC) }, two,
		},
		{"an earlier challenge counts as one", captcha, nil, func(s *story) {
			s.reply(proxyFails, toControls, times(1))
			s.meet(captcha, exitA)
		}, one},
		{"a limit may be on the login", status429, login, nil, two},
		{
			"unless it is known to be on the exits", status429, login,
			func(s *story) { s.knows(status429, factLimit) }, one,
		},
		{"or the site has asked to be left alone", retryAfter(status429, time.Second), login, nil, one},
		{"which the end of a refusal does not say", retryAfter(status403, time.Second), login, nil, two},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			if c.before != nil {
				c.before(s)
			}
			s.forget()
			s.reply(c.response, through(exitA))
			s.get(exitA, "", append(c.options, noGuess)...)
			s.wantControls(c.want...)
		}, controlPath("/health"))
	}

	tell(t, "a login through an exit that has never worked", func(s *story) {
		s.warmUp(exitA)
		s.reply(status429)
		wantControlFor(s, status429, exitB, one...)
	}, controlPath("/health"), withLogin(1))
}

func TestASecondControlLeavesOutTheParameterUnlessTheSiteCannotHaveSeenIt(t *testing.T) {
	for response, second := range map[site.Summary]string{status429: "/a", noConnect: "/a?_"} {
		tell(t, response.Name, func(s *story) {
			s.get(exitA, "/a")
			s.reply(response)
			s.get(exitA, "", withLogin(1), noGuess)
			s.wantControls("/a?_", second)
		})
	}
}

func TestASiteThatRefusesTheParameterDoesNotProlongAnOutage(t *testing.T) {
	s := newStory(t)
	s.get(exitA, "/a")
	s.reply(status403, pastCache)
	s.reply(timedOut, times(2))
	s.wantVerdict(s.get(exitA, ""), blocks.Paused)
	s.wait(time.Second)
	s.wantControls("/a?_", "/a?_", "/a")
	s.wantAccess(exitA, blocks.Open)
}

func TestABanBehindACacheIsFoundAfterThreeURLs(t *testing.T) {
	cachesKnownPages := func(s *story) {
		s.reply(status403, through(exitA))
		s.reply(okPage, toControls, func(v visit) bool { return !v.Random })
	}
	tell(t, "the first ban", func(s *story) {
		s.warmUp(exitA, exitB)
		cachesKnownPages(s)
		s.wantVerdict(s.get(exitA, ""), blocks.Occasional)
		s.wantVerdict(s.get(exitA, ""), blocks.Occasional)
		s.wantVerdict(s.get(exitA, ""), blocks.Paused)
		s.crawl(20, time.Second, exitB)
		wantEffects[blocks.Ban](s, 1)
	})

	tell(t, "a control that gets into the cache during a pause", func(s *story) {
		s.warmUp(exitA, exitB)
		s.knows(status403, factBadURLs)
		s.reply(status403, through(exitA))
		s.wantVerdict(s.get(exitA, ""), blocks.Paused)
		cachesKnownPages(s)
		s.advanceTo(s.now.Add(time.Second))
		s.get(exitA, "")
		s.crawl(20, time.Second, exitB)
		wantEffects[blocks.Ban](s, 1)
	})

	tell(t, "a further ban at once", func(s *story) {
		s.warmUp(exitA)
		s.banThrough(status403, exitB, exitC)
		cachesKnownPages(s)
		s.wantVerdict(s.get(exitA, ""), blocks.ExitRefused)
	})
}
