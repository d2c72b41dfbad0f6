package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// ruleSaysLimit is a response that a Site's rule calls rate_limited.
var ruleSaysLimit = site.Summary{Outcome: site.Limited, Name: "slow-down", Temporary: true}

func TestFindings_NameWhatKeepsAnExitPausedWhileAnotherIsServed(t *testing.T) {
	for name, c := range map[string]struct {
		response site.Summary
		isUnused bool
		want     gatewayapi.Conclusion
	}{
		"429":                           {response: status429, want: gatewayapi.Limits},
		"429 from the first request on": {response: status429, isUnused: true, want: gatewayapi.Failing},
		"a stated end from the first request": {
			response: retryAfter(status429, time.Minute), isUnused: true, want: gatewayapi.Limits,
		},
		"a Site's rule from the first request": {response: ruleSaysLimit, isUnused: true, want: gatewayapi.Limits},
		"403":                                  {response: status403, want: gatewayapi.Testing},
		"403 from the first request on":        {response: status403, isUnused: true, want: gatewayapi.Testing},
		"403 with a stated end": {
			response: retryAfter(status403, time.Minute), want: gatewayapi.Limits,
		},
		"502": {response: status502, want: gatewayapi.Failing},
		"503 with the Retry-After of its cache": {
			response: retryAfter(status503, time.Minute), want: gatewayapi.Failing,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), pool(2)
			s.warmUp(exits[1])
			if !c.isUnused {
				s.warmUp(exits[0])
			}
			s.reply(c.response, through(exits[0]))
			s.crawlFor(4*time.Second, exits...)
			s.wantFindings(c.want)
		})
	}
}

func TestFindings_ASiteIsDownOnlyIfEveryExitFails(t *testing.T) {
	for name, c := range map[string]struct {
		response site.Summary
		want     gatewayapi.Conclusion
	}{
		"server errors": {status502, gatewayapi.Down},
		"timeouts":      {timedOut, gatewayapi.Down},
		"refusals":      {status403, gatewayapi.Testing},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), pool(2)
			s.warmUp(exits...)
			s.reply(c.response)
			s.crawlFor(4*time.Second, exits...)
			s.wantFindings(c.want)
		})
	}

	t.Run("the exit that worked last has had no request since", func(t *testing.T) {
		s, exits := newStory(t), pool(2)
		s.warmUp(exits...)
		s.reply(status502)
		s.crawlFor(4*time.Second, exits[0])
		s.wantFindings(gatewayapi.Failing)
	})
}

func TestFindings_FollowASiteThroughTwoOutages(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(status403, under("/admin"))
	s.request("/admin").failThrough(a, a)

	restart := s.replyUntil(status502)
	s.failTests(2, a)
	s.wantFindings(gatewayapi.Forbids, gatewayapi.Errs)
	s.wantUnsure(gatewayapi.Errs, true)
	s.crawlFor(4*time.Second, a)
	s.wantFindings(gatewayapi.Forbids, gatewayapi.Down)
	restart()
	s.crawlFor(4*time.Second, a)
	s.wantFindings(gatewayapi.Forbids, gatewayapi.Recovered)

	// Errors soon after an outage may be the beginning of the next.
	s.reply(status500)
	s.get(a, "")
	s.wantUnsure(gatewayapi.Errs, true)
	s.crawlFor(4*time.Second, a)
	s.wantFindings(gatewayapi.Forbids, gatewayapi.Down)

	// The crawl ends, so nothing would show that the site is back.
	s.isIdle = true
	s.wait(6 * time.Minute)
	s.wantFindings()
}

func TestFindings_LeaveOutPausesThatAreShortOrOver(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(status429)
	s.failTests(1, a)
	s.wait(1500 * time.Millisecond)
	s.wantFindings()
	s.failTests(1, a)
	s.wantFindings(gatewayapi.Limits)
	s.wait(10 * time.Second)
	s.wantFindings()
}

func TestFindings_CountTheExitsThatWaitForTheTestOfTheirGroup(t *testing.T) {
	s, exits := newStory(t), pool(6)
	s.warmUp(exits...)
	s.reply(status502)
	for _, e := range exits {
		s.failTests(3, e)
	}

	if f := s.wantFinding(gatewayapi.Down); f.Exits != len(exits) {
		t.Errorf("only %d exits count as paused during the outage", f.Exits)
	}

	s.wait(time.Minute)
	if f := s.wantFinding(gatewayapi.Down); f.Exits != 0 {
		t.Errorf("%d exits count as paused after the crawl has left", f.Exits)
	}

	s.observe(blocks.Prohibition{Group: "pool"})
	if f := s.wantFinding(gatewayapi.Down); f.Exits != 0 {
		t.Errorf("%d exits count as paused, although it is their vendor that holds them back", f.Exits)
	}
}

func TestFindings_ALimitLastsFromItsFirstRejectionUntilTheNextStatedEnd(t *testing.T) {
	s, exits := newStory(t), pool(5)
	s.warmUp(exits...)
	began := s.now
	for i, end := range []time.Duration{5 * time.Second, time.Minute, time.Hour, time.Hour, time.Hour} {
		s.reply(retryAfter(status429, end))
		s.get(exits[i], "")
		s.wait(1200 * time.Millisecond)
	}

	for range 10 { // the exits are summed up in any order
		f := s.wantFinding(gatewayapi.Limits)
		if f.For.Duration() != s.now.Sub(began) || f.EndsIn.Duration().Round(time.Second) != 55*time.Second {
			t.Fatalf("the limit has lasted for %v, and ends in %v", f.For.Duration(), f.EndsIn.Duration())
		}
	}
}

func TestFindings_NameAStatedEndASecondLaterWithoutAFurtherRequest(t *testing.T) {
	s, exits := newStory(t), pool(5)
	s.warmUp(exits...)
	s.reply(status429)
	s.crawl(4, 0, exits[1:]...)
	s.wait(time.Minute)
	s.reply(retryAfter(status429, time.Hour))
	s.get(exits[0], "")
	for range 10 { // the exits are looked at in any order
		s.wantFindings()
	}

	s.wait(time.Second)
	s.wantFindings(gatewayapi.Limits)
}

func TestFindings_NameNoEndThatHasProvedFalse(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(retryAfter(status429, 5*time.Second))
	s.failTests(3, a)
	if f := s.wantFinding(gatewayapi.Limits); f.EndsIn != 0 {
		t.Errorf("the limit is said to end in %v", f.EndsIn.Duration())
	}
}

func TestFindings_AKnownLimitExplainsOnlyRejectionsOfItsKind(t *testing.T) {
	const limits = gatewayapi.Limits
	for name, c := range map[string]struct {
		limit, next site.Summary
		hitsAll     bool
		lasts       time.Duration
		want        []gatewayapi.Conclusion
	}{
		"it pauses an exit again": {
			status503, status503, false, 4 * time.Second, []gatewayapi.Conclusion{limits},
		},
		"it now states an end": {
			status429, retryAfter(status429, time.Minute), false, 4 * time.Second,
			[]gatewayapi.Conclusion{limits},
		},
		"an exit gets another error": {
			status503, status502, false, 4 * time.Second, []gatewayapi.Conclusion{limits, gatewayapi.Failing},
		},
		"it closes the site and states so": {
			status503, retryAfter(status503, time.Minute), true, 4 * time.Second,
			[]gatewayapi.Conclusion{limits},
		},
		"the site stays closed for minutes": {
			status503, retryAfter(status503, time.Minute), true, 2 * time.Minute,
			[]gatewayapi.Conclusion{limits, gatewayapi.Down},
		},
		"all exits get another error": {
			status503, status502, true, 4 * time.Second, []gatewayapi.Conclusion{limits, gatewayapi.Down},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), list(2)
			s.warmUp(exits...)
			s.meetLimit(exits[0], c.limit)
			s.reply(c.next, func(v visit) bool { return c.hitsAll || v.exit == exits[0] })
			s.crawlFor(c.lasts, exits...)
			s.wantFindings(c.want...)
		})
	}
}

func TestFindings_StrayErrorsAreLeftOutOnlyBesideAConclusionAboutTheirKind(t *testing.T) {
	for name, c := range map[string]struct {
		limit, stray site.Summary
		isReported   bool
	}{
		"503 beside a limit with 503":                     {status503, status503, false},
		"a failed connection beside a limit with a reset": {connReset, noConnect, false},
		"502 beside a limit with a reset":                 {connReset, status502, true},
		"a reset beside a limit with 429":                 {status429, connReset, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), pool(2)
			s.warmUp(exits...)
			s.meetLimit(exits[0], c.limit)
			s.wantFinding(gatewayapi.Limits)
			s.reply(c.stray, times(1))
			s.get(exits[1], "")
			if got := s.finding(gatewayapi.Errs) != nil; got != c.isReported {
				t.Errorf("the errors are reported: %t", got)
			}
		})
	}
}

func TestFindings_AskForAControlPathOnlyWhileNoPageCanBeAControl(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	for range 5 {
		s.get(a, "", asPost)
	}
	s.reply(status403, times(1))
	s.get(a, "", asPost)
	s.wantFindings(gatewayapi.NoControl)
	s.get(a, "")
	s.wantFindings()
}

func TestFindings_AForbiddenURLIsCertainUntilARefusedOneWorksInTheSameGroup(t *testing.T) {
	exits := pool(2)
	a, b := exits[0], exits[1]
	for name, c := range map[string]struct {
		// next refuses another URL, which then works.
		next       func(s *story, f *fetch)
		wantUnsure bool
	}{
		"it works only through a vendor, as the site forbids it to data centers": {func(_ *story, f *fetch) {
			f.try(a)
			f.try(vendorIDs(1)[0])
		}, false},
		"it was refused before its section got a record of its own": {func(_ *story, f *fetch) {
			f.Origin.Site.Site = "before"
			f.try(a)
			f.Origin.Site = storyKey
			f.try(b)
		}, false},
		"it works through another member, while the first has met an error": {func(s *story, f *fetch) {
			f.try(a)
			s.reply(status502, times(1))
			s.get(a, "")
			f.try(b)
		}, true},
		"it works through the same member, whose control had failed": {func(s *story, f *fetch) {
			s.reply(proxyFails, toControls)
			f.try(a)
			f.try(a)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a, b)
			s.reply(status403, under("/admin"))
			s.request("/admin").failThrough(a, b)
			s.wantUnsure(gatewayapi.Forbids, false)
			s.reply(status403, under("/item"), times(1))
			c.next(s, s.request("/item"))
			s.wantUnsure(gatewayapi.Forbids, c.wantUnsure)
		})
	}
}

func TestFindings_RestOnTheLastHourOfTheirOwnSign(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	worksWithARetry := func(response site.Summary) {
		s.reply(response, times(1))
		s.request("").untilServed(a)
	}
	worksWithARetry(status403)
	s.wait(61 * time.Minute)
	worksWithARetry(status502)
	s.crawlFor(3*time.Second, a)
	s.reply(status403, under("/admin"))
	s.request("/admin").failThrough(a, a)
	s.wantUnsure(gatewayapi.Forbids, false)
}
