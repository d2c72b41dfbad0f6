package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// closeSite has the site reject every exit for that long. The first exit then gets the page that
// was rejected first.
func (s *story) closeSite(d time.Duration, response site.Summary, exits ...blocks.Exit) {
	s.t.Helper()
	reopen := s.replyUntil(response)
	f := s.request("")
	f.try(exits[0])
	s.crawlFor(d, exits...)
	reopen()
	f.untilServed(exits[0])
}

// lastLimit returns the last one that the gateway has learned.
func (s *story) lastLimit() blocks.Limit {
	s.t.Helper()
	rates := effectsOf[blocks.LearnRate](s)
	if len(rates) == 0 {
		s.t.Fatal("no rate was learned")
	}
	return rates[len(rates)-1].Limit
}

func TestLimit_CountsThePagesSinceTheCrawlWasLastIdle(t *testing.T) {
	s, exits := newStory(t), pool(2)
	s.crawl(7, time.Second, exits...)
	s.wait(time.Minute)
	s.crawl(10, time.Second, exits...)
	s.closeSite(20*time.Second, status429, exits...) // the crawl is not idle while it waits
	if l := s.lastLimit(); l.Accepted < 10 || l.Accepted > 11 ||
		l.Span.Duration().Round(time.Second) != 10*time.Second {
		t.Errorf("the limit is %+v, want about ten pages in ten seconds", l)
	}
}

func TestLimit_OnAllExitsIsSpreadOverThoseThatHadPages(t *testing.T) {
	s, exits := newStory(t), pool(4)
	retired, unusable := exits[2], exits[3]
	s.warmUp(retired)
	s.wait(time.Minute)
	s.reply(status502, through(unusable))
	s.crawl(12, time.Second, exits[0], exits[1], unusable)
	s.warmUp(exits[0])
	s.closeSite(5*time.Second, status429, exits[:2]...)
	if l := s.lastLimit(); l.Exits != 2 || l.Announced {
		t.Errorf("the limit is %+v, want one for two exits that the site has not announced", l)
	}
}

func TestLimit_CoversAVendorOnceThreeOfItsIDsHaveMetIt(t *testing.T) {
	s, ids := newStory(t), vendorIDs(3)
	s.warmUp(ids...)
	for i, c := range []struct {
		limited blocks.Exit
		want    string
	}{{ids[0], "id-0"}, {ids[0], "id-0"}, {ids[0], "id-0"}, {ids[1], "id-1"}, {ids[2], "vendor"}} {
		s.crawlFor(3*time.Second, ids...)
		s.reply(retryAfter(status429, time.Second), times(1))
		s.request("").untilServed(c.limited)
		if got := s.lastLimit().Exit; got != c.want {
			t.Errorf("limit %d is for %q, want %q", i+1, got, c.want)
		}
	}
}

func TestLimit_CoversAPoolOnceMostOfItsMembersHaveMetIt(t *testing.T) {
	s, exits := newStory(t), pool(3)
	for i, want := range []string{exits[0].ID, ""} {
		s.crawlFor(3*time.Second, exits...)
		s.reply(retryAfter(status429, time.Second), times(1))
		s.request("").untilServed(exits[i])
		if got := s.lastLimit().Exit; got != want {
			t.Errorf("limit %d is for %q, want %q", i+1, got, want)
		}
	}
}

func TestLimit_OnAllExitsHasTheStatedEndAsItsPauseOnlyIfTheSiteWasClosed(t *testing.T) {
	for end, want := range map[time.Duration]bool{time.Second: false, 10 * time.Second: true} {
		s, exits := newStory(t), pool(8)
		s.crawlFor(3*time.Second, exits...)
		s.closeSite(500*time.Millisecond, retryAfter(status429, end), exits...)
		if l := s.lastLimit(); l.Exits == 0 || l.Announced != want {
			t.Errorf("for an end of %v, the limit is %+v", end, l.Limit)
		}
	}
}

func TestLimit_IsAQuotaUnlessItsResetIsAlwaysEquallyFar(t *testing.T) {
	for secondReset, want := range map[time.Duration]bool{12 * time.Second: true, 20 * time.Second: false} {
		s, a := newStory(t), pool(1)[0]
		for _, reset := range []time.Duration{20 * time.Second, secondReset} {
			s.crawl(20, 0, a)
			usedUp := retryAfter(status429, reset)
			usedUp.Quota = true
			s.reply(usedUp, times(1))
			s.request("").untilServed(a)
		}

		if rates := wantEffects[blocks.LearnRate](s, 2); !rates[0].Limit.Quota || rates[1].Limit.Quota != want {
			t.Errorf("resets after 20 s and %v have shown the limits %+v", secondReset, rates)
		}
	}
}

func TestLimit_IsLearnedFromALongStatedEndAlthoughTheClientHasGivenUp(t *testing.T) {
	for end, rates := range map[time.Duration]int{80 * time.Second: 0, 90 * time.Second: 1} {
		s, a := newStory(t), pool(1)[0]
		s.crawl(20, 0, a)
		s.reply(retryAfter(status429, end), times(1))
		s.get(a, "")
		s.wait(end)
		s.get(a, "")
		wantEffects[blocks.LearnRate](s, rates)
	}
}

func TestLimit_IsLearnedOnlyFromARejectionThatTheRateExplains(t *testing.T) {
	toldToWait := retryAfter(status429, time.Second)
	exits := pool(2)
	a, fresh := exits[0], exits[1]
	for name, c := range map[string]struct {
		play  func(s *story)
		rates int
	}{
		"a stray 429": {func(s *story) {
			s.reply(status429, times(1))
			s.request("").untilServed(a)
		}, 0},
		"a link that works only through the exit that has found it": {func(s *story) {
			s.reply(toldToWait, times(1))
			s.request("", func(f *fetch) { f.mayBeTied = true }).untilServed(a)
		}, 0},
		"a new exit's first request is told to wait": {func(s *story) {
			s.reply(toldToWait, times(1))
			s.request("").untilServed(fresh)
		}, 0},
		"its second connection is, while the first page is under way": {func(s *story) {
			arrive := s.sendMany(1, fresh)
			s.reply(toldToWait, times(1))
			f := s.request("")
			f.try(fresh)
			arrive()
			f.untilServed(fresh)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.crawl(10, time.Second, a)
			c.play(s)
			wantEffects[blocks.LearnRate](s, c.rates)
		})
	}
}

func TestLimit_IsCertainOnceItIsMetAgainAfterALowerRateHasWorked(t *testing.T) {
	two, single := pool(2), list(1)
	outage := func(s *story) { s.closeSite(5*time.Second, status429, two...) }
	pages := func(s *story) { s.crawlFor(2*time.Second, two...) }
	lowerRateWorks := func(s *story) {
		s.defaults = []option{func(f *fetch) { f.Rates.Site = 1 }}
		s.crawl(50, time.Second, s.exits...)
	}

	limit := func(e blocks.Exit, response site.Summary) func(*story) {
		return func(s *story) { s.meetLimit(e, response) }
	}
	type steps []func(*story)

	twice := func(step func(*story)) steps { return steps{step, lowerRateWorks, step} }
	for name, c := range map[string]struct {
		exits      []blocks.Exit
		steps      steps
		wantUnsure bool
	}{
		"403 for one of two exits":                 {two, twice(limit(two[0], status403)), false},
		"403 for a single proxy, which may rotate": {single, twice(limit(single[0], status403)), true},
		"429 for a single proxy":                   {single, twice(limit(single[0], status429)), false},
		"rejections that have come only once":      {two, steps{limit(two[0], status429)}, true},
		"the site closes once":                     {two, steps{outage}, true},
		"it closes twice during an overload":       {two, steps{outage, pages, outage}, true},
		"it closes again after the lower rate":     {two, twice(outage), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.crawl(10, time.Second, c.exits...)
			for _, step := range c.steps {
				step(s)
			}
			s.crawl(100, time.Second, c.exits...)
			s.wantUnsure(gatewayapi.Limits, c.wantUnsure)
		})
	}
}

func isRevoked(rate blocks.LearnRate) bool { return rate.Limit.Revoked }

func TestLimit_IsRevokedIfAnOutageComesAtALowerRate(t *testing.T) {
	for name, c := range map[string]struct {
		response site.Summary
		// pages is how many the crawl gets before the third outage. It had 40 before the second.
		pages int
		want  bool
	}{
		"503 after far fewer pages": {status503, 10, true},
		"503 after as many":         {status503, 40, false},
		"429, which no outage has":  {status429, 10, false},
		"403, which no outage has":  {status403, 10, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), list(2)
			for _, pages := range []int{40, 40, c.pages} {
				s.crawl(pages, 20*time.Second/time.Duration(pages), exits...)
				s.closeSite(4*time.Second, c.response, exits...)
			}
			if rates := effectsOf[blocks.LearnRate](s); slices.ContainsFunc(rates, isRevoked) != c.want {
				t.Errorf("the gateway has learned %+v, want a revocation: %t", rates, c.want)
			}
		})
	}
}

func TestLimit_IsRevokedForGoodIfALowerRateOnlyBringsFewerPages(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	// The site rejects three requests after every ten, whatever the rate.
	crawlAt := func(rate float64) {
		s.defaults = []option{func(f *fetch) { f.Rates.Site = rate }}
		for range 12 {
			s.crawl(10, time.Duration(float64(time.Second)/rate), a)
			s.meetLimit(a, status503)
		}
	}
	crawlAt(10)
	if rates := effectsOf[blocks.LearnRate](s); len(rates) == 0 || slices.ContainsFunc(rates, isRevoked) {
		t.Fatalf("at one rate, the gateway has learned %+v", rates)
	}

	crawlAt(2)
	if rates := effectsOf[blocks.LearnRate](s); slices.IndexFunc(rates, isRevoked) != len(rates)-1 {
		t.Errorf("the gateway has learned %+v, want one revocation, and nothing after it", rates)
	}
}

func TestLimit_IsPunishedIfTheFirewallHasClosedSoonAfterIt(t *testing.T) {
	exits := pool(3)
	a, other, fresh := exits[0], exits[1], exits[2]
	warning := func(e blocks.Exit, response site.Summary) func(*story) {
		return func(s *story) {
			s.reply(response, times(1))
			s.get(e, "")
		}
	}
	knownLimit := func(s *story) {
		s.meetLimit(a, status429)
		warning(a, status429)(s)
	}

	for name, c := range map[string]struct {
		banned blocks.Exit
		before func(*story)
		// servedFor is the time between the warning and the ban.
		servedFor time.Duration
		ban       site.Summary
		want      bool
	}{
		"fail2ban follows a 429":                 {a, warning(a, status429), 0, noConnect, true},
		"it reads its log some seconds later":    {a, knownLimit, 10 * time.Second, noConnect, true},
		"the limit was met minutes before":       {a, knownLimit, 2 * time.Minute, noConnect, false},
		"the exit has only had a stray error":    {a, warning(a, status502), 10 * time.Second, noConnect, false},
		"the ban is a 403":                       {a, warning(a, status429), 0, status403, false},
		"the exit has had no page to measure by": {fresh, warning(fresh, status429), 0, noConnect, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.crawl(10, time.Second, a, other)
			c.before(s)
			s.crawlFor(c.servedFor, a, other)
			s.reply(c.ban, through(c.banned))
			s.crawlFor(2*time.Minute, c.banned, other)
			wantEffects[blocks.Ban](s, 1)

			isPunished := func(rate blocks.LearnRate) bool { return rate.Limit.Punished }
			if got := slices.ContainsFunc(effectsOf[blocks.LearnRate](s), isPunished); got != c.want {
				t.Errorf("the ban counts as a punishment: %t", got)
			}
		})
	}
}

func TestMayBeLimit_IsFalseForWhatNoSectionOrOwnerIsLimitedWith(t *testing.T) {
	for response, want := range map[*site.Summary]bool{
		&status429: true, &ruleSaysLimit: true, &status403: true, &status503: true, &connReset: true,
		&status502: false, &captcha: false, &noConnect: false, &timedOut: false,
	} {
		if got := blocks.MayBeLimit(response.Sign); got != want {
			t.Errorf("%s may be a limit: %t", response.Name, got)
		}
	}
}
