package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// loginStory is a crawl with one login through one exit, which has had ten pages.
type loginStory struct {
	*story
	exit blocks.Exit
}

const pagesOfLogin = 10

func newLoginStory(t *testing.T) loginStory {
	s := loginStory{newStory(t, withLogin(1), controlPath("/control")), pool(2)[0]}
	s.crawl(pagesOfLogin, time.Second, s.exit)
	return s
}

// rejectURLs has n new URLs of the login rejected in a row, while requests without it would be
// served. It returns their requests.
func (s loginStory) rejectURLs(n int, response site.Summary) (all []*fetch) {
	for range n {
		f := s.request("")
		s.rejectAgain(f, response)
		all = append(all, f)
	}
	return all
}

func (s loginStory) rejectAgain(f *fetch, response site.Summary) *blocks.RejectedTry {
	s.reply(response, toLogins, times(1))
	return f.try(s.exit)
}

// pace lets the login meet a limit that rejects its tests for that long.
func (s loginStory) pace(response site.Summary, closed time.Duration) {
	s.t.Helper()
	f := s.rejectURLs(4, response)[0]
	s.wait(closed)
	s.rejectAgain(f, response)
	f.try(s.exit)
	s.wantLogin("paced")
}

// loginOf returns "free", "stopped" or "paced" for the login of the story's requests at a site.
func (s *story) loginOf(at *blocks.Site) string {
	r := s.request("").Request
	switch {
	case !at.LimitsLogin("team", r.Login):
		return "free"
	case at.AdmitLogin(&r, storyStart).Paced: // no test is due at that time, so asking changes nothing
		return "paced"
	}
	return "stopped"
}

func (s loginStory) wantLogin(want string) {
	s.t.Helper()
	if got := s.loginOf(s.site); got != want {
		s.t.Errorf("after %v, the login is %s, want %s", s.now.Sub(storyStart), got, want)
	}
}

type loginCase struct {
	play func(s loginStory)
	want string
}

func playLogins(t *testing.T, cases map[string]loginCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := newLoginStory(t)
			c.play(s)
			s.wantLogin(c.want)
		})
	}
}

func TestLogin_IsStoppedByALimitButNotByBadURLs(t *testing.T) {
	knowsBadURL := func(s loginStory) {
		s.rejectURLs(1, status403)[0].giveBack()
		s.crawl(20, time.Second, s.exit)
	}

	// amongPages rejects so many URLs so many times each, with a page after each URL.
	amongPages := func(s loginStory, urls, tries int) {
		for range urls {
			s.warmUp(s.exit)
			f := s.request("")
			for range tries {
				s.rejectAgain(f, status403)
			}
		}
	}
	playLogins(t, map[string]loginCase{
		"one 429": {func(s loginStory) { s.rejectURLs(1, status429) }, "free"},
		"one 429 with an end": {
			func(s loginStory) { s.rejectURLs(1, retryAfter(status429, time.Minute)) }, "stopped",
		},
		"one 403 with a cache's end": {
			func(s loginStory) { s.rejectURLs(1, retryAfter(status403, time.Minute)) }, "free",
		},
		"one URL is refused four times":     {func(s loginStory) { amongPages(s, 1, 4) }, "free"},
		"a limit lets every third try pass": {func(s loginStory) { amongPages(s, 4, 2) }, "stopped"},
		"the same at a site that forbids URLs": {func(s loginStory) {
			knowsBadURL(s)
			amongPages(s, 4, 2)
		}, "free"},
		"such a site refuses every other URL": {func(s loginStory) {
			knowsBadURL(s)
			amongPages(s, 8, 1)
		}, "stopped"},
		"four slow refusals are overtaken by a page": {func(s loginStory) {
			s.reply(status403, toLogins, times(4))
			arrive := s.sendMany(4, s.exit)
			s.warmUp(s.exit)
			arrive()
		}, "free"},
		"two URLs meet the limit that the login is paced for": {func(s loginStory) {
			s.pace(status429, 5*time.Second)
			s.rejectURLs(2, status429)
		}, "stopped"},
		"two URLs of that login are forbidden": {func(s loginStory) {
			s.pace(status429, 5*time.Second)
			s.rejectURLs(2, status403)
		}, "paced"},
		"rejections were under way when the limit ended": {func(s loginStory) {
			s.rejectURLs(4, status429)
			test := s.sendMany(1, s.exit)
			s.reply(status429, toLogins, times(4))
			late := s.sendMany(4, s.exit)
			test()
			late()
		}, "paced"},
	})
}

func TestLogin_OfASingleClientIsPacedOnceAURLWorksAfterSeveral429s(t *testing.T) {
	toldToWait := func(s loginStory, n int) *fetch {
		f := s.request("", noGuess)
		for range n {
			s.rejectAgain(f, status429)
		}
		return f
	}
	playLogins(t, map[string]loginCase{
		"after three": {func(s loginStory) { toldToWait(s, 3).try(s.exit) }, "paced"},
		"after one":   {func(s loginStory) { toldToWait(s, 1).try(s.exit) }, "free"},
		"only another URL works": {func(s loginStory) {
			toldToWait(s, 3)
			s.warmUp(s.exit)
		}, "free"},
		"it is the login's first page, so no rate was exceeded": {func(s loginStory) {
			s.defaults = append(s.defaults, withLogin(2))
			toldToWait(s, 3).try(s.exit)
		}, "free"},
		"its page was under way when other URLs stopped the login": {func(s loginStory) {
			arrive := toldToWait(s, 3).send(s.exit)
			s.rejectURLs(4, status429)
			arrive()
		}, "stopped"},
	})
}

func TestLogin_StaysStoppedWhileItsRejectionsLookLikeALimit(t *testing.T) {
	testAfter := func(d time.Duration, response site.Summary) func(loginStory) {
		return func(s loginStory) {
			f := s.rejectURLs(4, response)[0]
			s.wait(d)
			s.rejectAgain(f, response)
		}
	}

	// twoURLsAgain stops a paced login, whose first limit has lasted ten seconds, with two URLs.
	twoURLsAgain := func(s loginStory) *fetch {
		s.pace(status429, 10*time.Second)
		return s.rejectURLs(2, status429)[0]
	}
	playLogins(t, map[string]loginCase{
		"403 for ten seconds":             {testAfter(10*time.Second, status403), "stopped"},
		"403 for two minutes":             {testAfter(2*time.Minute, status403), "free"},
		"429 for two minutes":             {testAfter(2*time.Minute, status429), "stopped"},
		"403 with an end for two minutes": {testAfter(2*time.Minute, retryAfter(status403, time.Minute)), "stopped"},
		"two URLs fail for as long as the last limit": {func(s loginStory) {
			f := twoURLsAgain(s)
			s.wait(10 * time.Second)
			s.rejectAgain(f, status429)
		}, "stopped"},
		"they fail for far longer, so both clients may hold a bad URL": {func(s loginStory) {
			f := twoURLsAgain(s)
			s.wait(30 * time.Second)
			s.rejectAgain(f, status429)
		}, "paced"},
		"a slow rejection is no test": {func(s loginStory) {
			s.pace(status429, 0)
			s.reply(status429, toLogins, times(1))
			arrive := s.sendMany(1, s.exit)
			s.rejectURLs(2, status429)
			s.wait(5 * time.Second)
			arrive()
		}, "stopped"},
		"a single URL is told an end again": {func(s loginStory) {
			quota := retryAfter(status429, time.Second)
			f := s.rejectURLs(1, quota)[0]
			s.wait(time.Second)
			s.rejectAgain(f, quota)
		}, "stopped"},
	})
}

func TestLogin_IsFreedIfAControlShowsThatTheLimitIsOnTheExit(t *testing.T) {
	quota := retryAfter(status429, time.Minute)
	controlGets := func(limit, response site.Summary) func(loginStory) {
		return func(s loginStory) {
			s.rejectURLs(4, limit)
			s.reply(response)
			s.get(pool(2)[1], "", noGuess)
		}
	}
	playLogins(t, map[string]loginCase{
		"the control is told the same end":         {controlGets(quota, quota), "free"},
		"one bare 429 after controls have worked":  {controlGets(status429, status429), "stopped"},
		"the other exit is told an end with a 403": {controlGets(quota, retryAfter(status403, time.Minute)), "stopped"},
	})
}

func TestLogin_WaitsForAnEndThatOnlyItsTestIsTold(t *testing.T) {
	s := newLoginStory(t)
	f := s.rejectURLs(4, status429)[0]
	s.rejectAgain(f, retryAfter(status429, time.Minute))
	next := s.request("").Request
	if wait := s.site.AdmitLogin(&next, s.now).At.Sub(s.now); wait.Round(time.Second) != time.Minute {
		t.Errorf("the next test goes in %v", wait)
	}
}

func TestLogin_IsPacedForFiveMinutesByWhatItHadBeforeTheLimit(t *testing.T) {
	s := newLoginStory(t)
	s.pace(status429, 5*time.Second)
	if rate := wantEffects[blocks.LearnRate](s.story, 1)[0]; rate.Login == (blocks.Key{}) ||
		rate.Limit.Accepted != pagesOfLogin || rate.Limit.Span == 0 {
		t.Errorf("the gateway has learned %+v, want %d pages for the login", rate, pagesOfLogin)
	}
	if f := s.wantFinding(gatewayapi.Limits); !f.Login {
		t.Errorf("the finding %+v does not name the login", f)
	}

	s.crawl(4, time.Minute, s.exit)
	s.wantLogin("paced")
	s.crawl(3, time.Minute, s.exit)
	s.wantLogin("free")
}

func TestLogin_LearnsNoRateFromAPauseThatBadURLsMayHaveCaused(t *testing.T) {
	newURL := func(s loginStory, _ *fetch) { s.warmUp(s.exit) }
	laterURLAfter := func(response site.Summary) func(loginStory, *fetch) {
		return func(s loginStory, _ *fetch) {
			s.warmUp(s.exit)
			s.rejectURLs(1, response)[0].try(s.exit)
		}
	}

	for name, c := range map[string]struct {
		closed time.Duration
		next   func(s loginStory, rejected *fetch)
		rates  int
	}{
		"a new URL works at once":                       {0, newURL, 0},
		"a new URL works after as long as limits last":  {10 * time.Second, newURL, 1},
		"a new URL works only after minutes":            {3 * time.Minute, newURL, 0},
		"a rejected URL works at once":                  {0, func(s loginStory, f *fetch) { f.try(s.exit) }, 1},
		"a URL works that was rejected after the pause": {0, laterURLAfter(status429), 0},
		"a URL works that had got a server error": {0, func(s loginStory, _ *fetch) {
			s.rejectURLs(1, status502)[0].try(s.exit)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLoginStory(t)
			rejected := s.rejectURLs(4, status429)[0]
			s.wait(c.closed)
			c.next(s, rejected)
			wantEffects[blocks.LearnRate](s.story, c.rates)
		})
	}
}

func TestLogin_AKnownLimitSavesMostControls(t *testing.T) {
	// controlled returns the tries of one request, counted from 1, that have got a control.
	controlled := func(s loginStory, response site.Summary, tries int) (all []int) {
		f := s.request("")
		for try := 1; try <= tries; try++ {
			s.forget()
			s.rejectAgain(f, response)
			if len(s.controls) > 0 {
				all = append(all, try)
			}
		}
		return all
	}

	stop := func(s loginStory) { s.rejectURLs(4, status403) }
	for name, c := range map[string]struct {
		before   func(loginStory)
		response site.Summary
		tries    int
		want     []int
	}{
		"the first stated end may be for the exit": {
			func(loginStory) {}, retryAfter(status429, time.Minute), 1, []int{1},
		},
		"a paced login's URL is given back soon": {
			func(s loginStory) { s.pace(status403, 0) }, status403, 3, []int{3},
		},
		"a stopped login is tested again and again": {func(s loginStory) {
			stop(s)
			s.defaults = append(s.defaults, noGuess)
		}, status403, 5, []int{4}},
		"a stopped login gets another status": {stop, status429, 1, []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLoginStory(t)
			c.before(s)
			if got := controlled(s, c.response, c.tries); !slices.Equal(got, c.want) {
				t.Errorf("the tries %v have got a control, want %v", got, c.want)
			}
		})
	}
}

func TestLogin_ThatIsStoppedDoesNotExplainAnotherStatus(t *testing.T) {
	s := newLoginStory(t)
	s.rejectURLs(4, status429)
	if c := s.rejectAgain(s.request(""), status403); c.OnLogin {
		t.Errorf("a forbidden URL has the judgement %+v", c.Diagnosis)
	}
}

func TestLogin_SlowsDownOtherLoginsOnlyIfTheLimitIsOnTheExit(t *testing.T) {
	manyTries := func(f *fetch) { f.maxTries = 5 }
	for name, c := range map[string]struct {
		response     site.Summary
		hitsControls bool
		options      []option
		isKnownLimit bool
		wantSiteRate bool
	}{
		"429 for the login": {response: status429, options: []option{noGuess}},
		"503 for the login": {response: status503, options: []option{manyTries}},
		"an end for a browser's image": {
			response: retryAfter(status429, time.Second), options: []option{bestEffort},
		},
		"429 for controls too": {response: status429, hitsControls: true, wantSiteRate: true},
		"403 with an end for controls too": {
			response: retryAfter(status403, time.Second), hitsControls: true, wantSiteRate: true,
		},
		"an end that other clients get too": {
			response: retryAfter(status429, time.Second), options: []option{bestEffort},
			isKnownLimit: true, wantSiteRate: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLoginStory(t)
			if c.isKnownLimit {
				s.meetLimit(s.exit, c.response, withLogin(0))
				s.crawl(pagesOfLogin, time.Second, s.exit)
				s.forget()
			}

			s.reply(c.response, func(v visit) bool { return c.hitsControls || toLogins(v) }, times(3))
			s.request("", c.options...).untilServed(s.exit)
			isForSite := func(rate blocks.LearnRate) bool { return rate.Login == blocks.Key{} }
			if rates := effectsOf[blocks.LearnRate](s.story); slices.ContainsFunc(rates, isForSite) != c.wantSiteRate {
				t.Errorf("the gateway has learned %+v, want a rate for the site: %t", rates, c.wantSiteRate)
			}
		})
	}
}
