package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// closeFor has the site reject e for that long and say so, and sends requests until e is paused.
func (s *story) closeFor(d time.Duration, response site.Summary, e blocks.Exit) {
	s.reply(retryAfter(response, d), through(e), s.during(d))
	s.crawl(3, time.Second/10, e)
	s.wantAccess(e, blocks.AwaitsTest)
}

func TestOneServerErrorIsNoLimitIfItsStatedEndPassesInASlowCrawl(t *testing.T) {
	s := newStory(t)
	s.crawl(20, time.Second, exitA, exitB)
	s.meet(retryAfter(status503, 2*time.Minute), exitA)
	s.crawl(25, 5*time.Second, exitB)
	s.warmUp(exitA)
	wantEffects[blocks.LearnRate](s, 0)
}

func TestAServerErrorThatClosesAnExitForMinutesIsALimit(t *testing.T) {
	for _, response := range []site.Summary{status502, status503} {
		tell(t, response.Name, func(s *story) {
			s.crawl(20, time.Second, exitA, exitB)
			s.closeFor(2*time.Minute, response, exitA)
			s.crawl(125, time.Second, exitB)
			s.warmUp(exitA)
			wantEqual(s, "isolated", wantEffects[blocks.LearnRate](s, 1)[0].Limit.Isolated, false)
		})
	}
}

// closeOnlyExit lets a site serve 20 pages, and then reject its only exit until a stated end. It
// reports whether that has shown a limit.
func (s *story) closeOnlyExit(response site.Summary, d time.Duration) bool {
	s.crawl(20, time.Second, exitA)
	s.forget()
	s.closeFor(d, response, exitA)
	s.wait(d + time.Second)
	s.warmUp(exitA)
	return slices.ContainsFunc(effectsOf[blocks.LearnRate](s), func(e blocks.LearnRate) bool { return !e.Limit.Revoked })
}

func TestALongOutageIsALimitOnlyIfItRepeatsTheLastClosure(t *testing.T) {
	type closure struct {
		response site.Summary
		lasts    time.Duration
	}
	outage, window := closure{status503, 4 * time.Minute}, closure{status429, 30 * time.Second}

	for name, c := range map[string]struct {
		earlier []closure
		isLimit bool
	}{
		"a first outage":                   {},
		"after a short limit":              {earlier: []closure{window}},
		"after a block with 429":           {earlier: []closure{{status429, 4 * time.Minute}}},
		"after an outage and a limit":      {earlier: []closure{outage, window}},
		"right after the same long outage": {earlier: []closure{outage}, isLimit: true},
	} {
		tell(t, name, func(s *story) {
			for _, earlier := range c.earlier {
				s.closeOnlyExit(earlier.response, earlier.lasts)
			}
			wantEqual(s, "it is a limit", s.closeOnlyExit(outage.response, outage.lasts), c.isLimit)
		}, lastTry) // A 429 for a last try shows a limit without a retry.
	}
}

func TestAnExitDoesNotLagIfTheOthersGetTheSamePenaltyLater(t *testing.T) {
	s := newStory(t, lastTry)
	s.crawl(20, time.Second, exitA, exitB)
	s.closeFor(5*time.Minute, status429, exitA)
	s.crawl(20, time.Second, exitB)
	s.closeFor(5*time.Minute, status429, exitB)
	s.wait(285 * time.Second)
	s.warmUp(exitA)
	wantEqual(s, "lagging", wantEffects[blocks.LearnRate](s, 1)[0].Limit.Lagging, false)
}

func TestAnExitLagsIfTheOthersGetClearlyMorePagesInItsPeriod(t *testing.T) {
	for name, c := range map[string]struct {
		// The other exit gets these pages before and while the first is closed. The first gets 20.
		before, meanwhile int
		lags              bool
	}{
		"twice as many":            {before: 20, meanwhile: 20, lags: true},
		"a few more":               {before: 20, meanwhile: 5},
		"as many, but later":       {before: 1, meanwhile: 19},
		"more, but none meanwhile": {before: 40, meanwhile: 1},
	} {
		tell(t, name, func(s *story) {
			s.crawl(20, time.Second/10, exitA)
			s.crawl(c.before, time.Second/10, exitB)
			s.meet(retryAfter(status429, 30*time.Second), exitA, lastTry)
			s.crawl(c.meanwhile, 31*time.Second/time.Duration(c.meanwhile), exitB)
			s.warmUp(exitA)
			wantEqual(s, "lagging", wantEffects[blocks.LearnRate](s, 1)[0].Limit.Lagging, c.lags)
		})
	}
}
