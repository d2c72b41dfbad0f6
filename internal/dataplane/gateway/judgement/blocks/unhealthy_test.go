package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func failProbes(s *story, e blocks.Exit) { s.table.Excuse(map[string]bool{e.ID: true}, s.now) }

func TestAProxyThatFailsItsProbesIsExcusedFromItsRecentErrors(t *testing.T) {
	for _, c := range []struct {
		name      string
		response  site.Summary
		unhealthy blocks.Exit
		after     time.Duration
		excused   bool
	}{
		{"its own 502", status502, exitA, 0, true},
		{"its resets", connReset, exitA, 0, true},
		{"the site's limit", status429, exitA, 0, false},
		{"the site's maintenance with an end", retryAfter(status503, time.Minute), exitA, 0, false},
		{"errors long before the probes failed", status502, exitA, time.Minute, false},
		{"the errors of another proxy", status502, exitB, 0, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitB, exitA)
			s.reply(c.response)
			s.get(exitA, "", noGuess)
			s.wait(c.after)
			failProbes(s, c.unhealthy)
			wantEqual(s, "the pause is forgotten", s.standing(exitA).Untried, c.excused)
			if c.response.Outcome != site.Limited {
				wantEqual(s, "the site is no longer down", s.site.Overview().DownSince.IsZero(), c.excused)
			}
		})
	}

	tell(t, "its ban by a firewall stays", func(s *story) {
		s.banThrough(connReset, exitA, exitB)
		failProbes(s, exitA)
		s.wantAccess(exitA, blocks.Excluded)
	})
}

func TestASiteStaysDownAfterAnExcuseIfTheExitThatWorkedLastIsStillPaused(t *testing.T) {
	for name, c := range map[string]struct {
		unhealthy blocks.Exit
		isDown    bool
	}{"another proxy is broken": {exitA, true}, "that proxy is broken": {exitB, false}} {
		tell(t, name, func(s *story) {
			s.warmUp(exitA, exitB)
			s.reply(status502)
			s.get(exitA, "", noGuess)
			s.get(exitB, "", noGuess)
			failProbes(s, c.unhealthy)
			wantEqual(s, "down", !s.site.Overview().DownSince.IsZero(), c.isDown)
		})
	}
}

func TestOnlyErrorsThatBeganWithABrokenProxyAreWithdrawnFromTheFindings(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		since    time.Duration
		reported bool
	}{
		{"new errors", status502, 0, false},
		{"errors for a minute", status502, time.Minute, true},
		{"a limit on one URL", status429, 0, true},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.meet(c.response, exitA, noGuess)
			s.wait(c.since)
			s.meet(c.response, exitA, noGuess)
			failProbes(s, exitA)
			wantEqual(s, "reported", s.finding(gatewayapi.Errs) != nil, c.reported)
		})
	}
}

func TestTheErrorsOfABrokenProxyShowNoLimit(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		isBroken bool
		rates    int
	}{
		{"a healthy proxy", status503, false, 1},
		{"a broken proxy", status503, true, 0},
		{"the site's 429 through a broken proxy", status429, true, 1},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(20, time.Second/10, exitA)
			s.knows(c.response, factLimit)
			page := s.request("")
			page.meet(c.response, exitA)
			s.wait(time.Second)
			s.warmUp(exitA)
			if c.isBroken {
				failProbes(s, exitA)
			}

			page.try(exitB)
			wantEffects[blocks.LearnRate](s, c.rates)
		})
	}
}
