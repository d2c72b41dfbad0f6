package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestAForbiddenURLCostsOneControlAndLeavesItsExitInUse(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	s.warmUp(a)
	s.reply(status403, under("/admin"))
	s.wantVerdict(s.get(a, "/admin"), blocks.Forbidden)
	s.wantControls("/page/1?_")
	s.wantAccess(a, blocks.Open)
}

func TestARefusalThatLastsWhileOthersAreServedBansItsExit(t *testing.T) {
	s, exits := newStory(t), pool(2)
	s.warmUp(exits...)
	s.reply(status403, through(exits[0]))
	s.wantVerdict(s.get(exits[0], ""), blocks.Paused)
	s.crawl(14, time.Second, exits[1])
	wantEffects[blocks.Ban](s, 0)
	s.crawl(4, time.Second, exits[1])
	wantEffects[blocks.Ban](s, 1)
	s.wantAccess(exits[0], blocks.Excluded)
}

func TestARefusedURLIsNotForbiddenIfTheSiteAlsoRefusesByChance(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(s *story)
		want   blocks.Verdict
	}{
		{"no such refusal is known", func(*story) {}, blocks.Forbidden},
		{"refused URLs have worked later", func(s *story) { s.knows(status403, factChance) }, blocks.Occasional},
		{"the site limits with 403", func(s *story) { s.knows(status403, factLimit) }, blocks.Occasional},
		{"a control was just refused through an exit that had worked", func(s *story) {
			s.warmUp(exitB)
			s.reply(status403, through(exitB))
			s.get(exitB, "")
		}, blocks.Occasional},
		{"that exit has been refused for two minutes since", func(s *story) {
			s.site.NeedsNoExit = true
			s.warmUp(exitB)
			s.reply(status403, through(exitB))
			s.get(exitB, "")
			s.crawl(12, 10*time.Second, exitA)
		}, blocks.Forbidden},
		{"a control was just refused through an exit that has never worked", func(s *story) {
			s.reply(status403, through(exitB))
			s.get(exitB, "")
		}, blocks.Forbidden},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.knows(status403, factBadURLs)
			c.before(s)
			s.wantVerdict(s.meet(status403, exitA, noGuess), c.want)
		})
	}

	tell(t, "a new exit's first control is challenged, and its second is not", func(s *story) {
		s.knows(captcha, factBadURLs)
		s.reply(captcha, times(2))
		s.wantVerdict(s.get(exitA, ""), blocks.Occasional)
	}, controlPath("/health"))

	tell(t, "an error that has waited for the control of a forbidden URL", func(s *story) {
		s.warmUp(exitA)
		s.holdsControls = true
		refused, failed := s.meet(status403, exitA), s.meet(status502, exitA)
		s.sendControls()
		s.wantVerdict(refused, blocks.Forbidden)
		s.wantVerdict(failed, blocks.Occasional)
	})
}

func TestAURLThatAlwaysGetsALongEndLeavesNoExitPaused(t *testing.T) {
	for _, c := range []struct {
		name      string
		end       time.Duration
		meanwhile func(s *story)
		want      blocks.Access
	}{
		{"a trap for crawlers", time.Minute, nil, blocks.Open},
		{"a short end is simply kept", 2 * time.Second, nil, blocks.AwaitsTest},
		{"another URL has met the same limit", time.Minute, func(s *story) {
			s.meet(retryAfter(status429, time.Minute), exitA, lastTry)
		}, blocks.AwaitsTest},
		{"the exit has recovered, and has met a real limit", time.Minute, func(s *story) {
			s.wait(time.Minute)
			s.warmUp(exitA)
			s.meet(retryAfter(status429, time.Minute), exitA)
		}, blocks.AwaitsTest},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			s.reply(retryAfter(status429, c.end), under("/trap"))
			trap := s.request("/trap")
			s.wantVerdict(trap.try(exitA), blocks.PausedOnSuspicion)
			if c.meanwhile != nil {
				c.meanwhile(s)
			}

			noGuess(trap)
			s.wantVerdict(trap.try(exitB), blocks.Occasional)
			s.wantAccess(exitA, c.want)
		})
	}
}

func TestARequestIsBlamedIfOnlyItsControlHasMetALimit(t *testing.T) {
	for _, c := range []struct {
		name             string
		request, control site.Summary
		limits           []site.Summary
		want             blocks.Verdict
	}{
		{"a broken page under a limit with 429", status500, status429, nil, blocks.Occasional},
		{
			"a broken page under a known limit with 503", status500, status503,
			[]site.Summary{status503}, blocks.Occasional,
		},
		{"an overloaded site with several errors", status500, status503, nil, blocks.Paused},
		{"a site with two limits", status503, status429, []site.Summary{status503}, blocks.Paused},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			for _, limit := range c.limits {
				s.knows(limit, factLimit)
			}
			s.reply(c.control, toControls)
			s.wantVerdict(s.meet(c.request, exitA, noGuess), c.want)
		})
	}
}

func TestAConfirmedRejectionExcusesTheEarlierTriesWithItsSign(t *testing.T) {
	for _, c := range []struct {
		name    string
		first   site.Summary
		options []option
		strikes int
		verdict blocks.Verdict
	}{
		{"an outage", status503, nil, 0, blocks.ProbablyOccasional},
		{"another error before it", status500, nil, 1, blocks.ProbablyOccasional},
		{"a try that its own control has blamed on the URL", status503, []option{noGuess}, 0, blocks.Occasional},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			page := s.request("", c.options...)
			first := page.meet(c.first, exitA)
			s.reply(status503)
			noGuess(page)
			wantEqual(s, "strikes", page.try(exitB).Strikes, c.strikes)
			s.wantVerdict(first, c.verdict)
		})
	}
}

func TestOnlyAConfirmed429WithAnEndIsALimitAtOnce(t *testing.T) {
	for response, want := range map[site.Summary]bool{
		retryAfter(status429, time.Second): true, status429: false, retryAfter(status503, time.Second): false,
	} {
		tell(t, fmt.Sprint(response.Name, " ", response.RetryAfter), func(s *story) {
			s.warmUp(exitA)
			s.reply(response)
			s.get(exitA, "", noGuess)
			wantEqual(s, "known as a limit", s.site.LimitsWith(response.Sign, s.now), want)
		})
	}
}

func TestAProxyThatCannotReachTheSiteIsProbedOnce(t *testing.T) {
	for response, probes := range map[site.Summary]int{timedOut: 1, status403: 0} {
		tell(t, response.Name, func(s *story) {
			s.warmUp(exitA)
			s.reply(response)
			s.get(exitA, "")
			s.wait(10 * time.Second)
			wantEffects[blocks.Probe](s, probes)
		})
	}
}

func TestABanIsLiftedByAControlThatBannedAddressesDoNotGet(t *testing.T) {
	for _, c := range []struct {
		name              string
		known, ban, later site.Summary
		lifts             int
	}{
		{"a page is served again", okPage, status403, okPage, 1},
		{"the refusal goes on", okPage, status403, status403, 0},
		{"a file is served, as to anybody", okPage, status403, okFile, 0},
		{"a file is served by a site that has refused files", okFile, status403, okFile, 1},
		{"a file gets through a firewall", okPage, noConnect, okFile, 1},
	} {
		tell(t, c.name, func(s *story) {
			s.reply(c.known)
			s.banThrough(c.ban, exitA, exitB)
			s.reply(c.later)
			s.wait(2 * time.Minute)
			wantEffects[blocks.Lift](s, c.lifts)
		})
	}
}

// fallSilent reports that a request through e has had no response for twenty seconds, during which
// meanwhile runs.
func fallSilent(s *story, e blocks.Exit, meanwhile func()) {
	r := s.request("").Request
	r.Exit = e
	r.Origin.Group = e.Group
	r.Sent = s.now
	s.wait(20 * time.Second)
	meanwhile()
	s.observe(blocks.Silence{Request: r})
	s.sendControls()
}

func TestSilencePausesAnExitOnlyIfItsControlCannotReachASiteThatHasWorked(t *testing.T) {
	for _, c := range []struct {
		name    string
		control site.Summary
		options []option
		pages   int
		want    blocks.Access
	}{
		{"a firewall drops packets", timedOut, nil, 1, blocks.AwaitsTest},
		{"a slow page", okPage, nil, 1, blocks.Open},
		{"the control is refused", status403, nil, 1, blocks.Open},
		{"the proxy fails", proxyFails, nil, 1, blocks.Open},
		{"a dead host", timedOut, nil, 0, blocks.Open},
		{"a site without learning", timedOut, []option{withoutLearning}, 1, blocks.Open},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(c.pages, 0, exitA)
			fallSilent(s, exitA, func() { s.reply(c.control) })
			s.wantAccess(exitA, c.want)
		}, c.options...)
	}

	tell(t, "an exit keeps the end that it was told meanwhile", func(s *story) {
		s.warmUp(exitA)
		fallSilent(s, exitA, func() {
			s.meet(retryAfter(status429, time.Minute), exitA)
			s.reply(timedOut)
		})
		wantEqual(s, "the pause has a stated end", s.standing(exitA).Stated, true)
	})

	tell(t, "a silent test fails like any other", func(s *story) {
		s.warmUp(exitA)
		s.meet(status429, exitA)
		fallSilent(s, exitA, func() { s.reply(timedOut) })
		s.wantAccess(exitA, blocks.AwaitsTest)
	})

	tell(t, "an exit that was quarantined stays so", func(s *story) {
		s.warmUp(list(1)...)
		fallSilent(s, exitA, func() {
			s.reply(status403)
			s.get(exitA, "", controlPath("/health"))
			s.reply(timedOut)
			s.advanceTo(s.now.Add(2 * time.Minute))
		})
		s.wantAccess(exitA, blocks.Open)
	})
}

func TestSilenceCountsTowardsABanOnlyIfTheExitHasHadNoResponseMeanwhile(t *testing.T) {
	for _, c := range []struct {
		name      string
		meanwhile []site.Summary
		bans      int
	}{
		{"a firewall", nil, 1},
		{"a page has arrived", []site.Summary{okPage}, 0},
		{"an error has arrived", []site.Summary{status502}, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			fallSilent(s, exitA, func() {
				for _, response := range c.meanwhile {
					s.meet(response, exitA)
				}
				s.reply(timedOut, through(exitA))
			})
			s.crawl(10, time.Second, exitB)
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestFilesShowThatAGroupWorksOnlyAtASiteThatHasRefusedOne(t *testing.T) {
	for response, want := range map[site.Summary]bool{status403: true, status429: false} {
		tell(t, response.Name, func(s *story) {
			s.reply(okFile)
			s.warmUp(exitA)
			s.reply(response, through(exitA))
			s.get(exitA, "", noGuess)
			s.warmUp(exitB)
			wantEqual(s, "the pool has worked", s.site.Group("pool").HasWorked, want)
		})
	}
}

func TestWithoutAControlOnlyA429CountsAgainstALogin(t *testing.T) {
	for response, want := range map[site.Summary]bool{status429: true, status403: false} {
		tell(t, response.Name, func(s *story) {
			s.reply(proxyFails, toControls)
			s.warmUp(exitA)
			for _, e := range pool(4) {
				s.meet(response, e)
			}
			wantEqual(s, "the login is stopped", s.site.LimitsLogin("team", 1), want)
		}, withLogin(1))
	}
}
