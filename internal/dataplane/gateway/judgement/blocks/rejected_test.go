package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestAnErrorOfAHostThatHasNeverWorkedIsNoFinding(t *testing.T) {
	s := newStory(t)
	s.wantVerdict(s.meet(status502, exitA), blocks.Occasional)
	s.wantVerdict(s.meet(status429, exitB), blocks.PausedOnSuspicion)
	s.warmUp(exitC)
	wantEqual(s, "the finding", s.finding(gatewayapi.Errs), nil)
	s.wantVerdict(s.meet(status502, exitC), blocks.ProbablyOccasional)
}

func TestAKnownLimitOfALoginNeedsNoControlThroughAnExitThatWorks(t *testing.T) {
	for _, c := range []struct {
		name   string
		exit   blocks.Exit
		login  uint64
		before func(s *story)
		want   blocks.Verdict
	}{
		{"the limited login", exitA, 1, nil, blocks.ProbablyOccasional},
		{"another login", exitA, 2, nil, blocks.Occasional},
		{"an exit that has never worked", exitB, 1, nil, blocks.Occasional},
		{"an exit that has just failed", exitA, 1, func(s *story) { s.meet(status502, exitA) }, blocks.Occasional},
		{
			"the site limits exits too", exitA, 1,
			func(s *story) { s.knows(status429, factLimit) }, blocks.PausedOnSuspicion,
		},
	} {
		tell(t, c.name, func(s *story) {
			limitLogin(s, status429)
			if c.before != nil {
				c.before(s)
			}
			s.wantVerdict(s.meet(status429, c.exit, withLogin(c.login)), c.want)
		})
	}
}

func TestAStatedEndStopsNoGuests(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.meet(retryAfter(status429, time.Minute), exitA)
	wantEqual(s, "stopped", s.site.LimitsLogin("team", 0), false)
}

func TestARejectionShowsALimitWithoutARetryOnlyIfNoneCanFollowOrOtherHostsAgree(t *testing.T) {
	fromGuest := func(f *fetch) { f.FromGuest = true }
	for _, c := range []struct {
		name     string
		response site.Summary
		options  []option
		proven   bool
	}{
		{"a 429 that is retried", status429, nil, false},
		{"a 429 that is not", status429, []option{lastTry}, true},
		{"an error that is not", status503, []option{lastTry}, false},
		{"a host of a platform", status429, []option{onPlatform}, true},
		{"one that may reject everybody", status429, []option{onPlatform, fromGuest}, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			wantEqual(s, "explained", s.meet(c.response, exitA, c.options...).IsExplained(), c.proven)
		})
	}
}

func TestRejectionsDuringOnePauseDoNotMakeTheSiteLookFlaky(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB)
	for range 5 {
		s.meet(status429, exitA)
	}
	s.wantVerdict(s.meet(status403, exitB), blocks.Forbidden)
}

func TestOnlyRefusalsMakeANewGroupUnpromising(t *testing.T) {
	for response, want := range map[site.Summary]bool{status403: true, status502: false} {
		tell(t, response.Name, func(s *story) {
			s.reply(response)
			s.warmUp(pool(3)...)
			wantEqual(s, "unpromising", s.site.Group("pool").Unpromising, want)
		})
	}
}

func TestRequestsPassASlowControlOnlyAtASiteWithForbiddenPages(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		facts    []string
		rejected int
		want     blocks.Access
	}{
		{"a first refusal", status403, nil, 0, blocks.AwaitsControl},
		{"a site with forbidden pages", status403, []string{factBadURLs}, 0, blocks.Open},
		{"a challenge", captcha, []string{factBadURLs}, 0, blocks.AwaitsControl},
		{"a first control has been refused", status403, []string{factBadURLs}, 1, blocks.AwaitsControl},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.knows(c.response, c.facts...)
			s.holdsControls = true
			s.reply(c.response)
			s.get(exitA, "")
			for range c.rejected {
				s.sendControl(s.nextControl())
			}

			s.advanceTo(s.now.Add(time.Second))
			s.wantAccess(exitA, c.want)
		})
	}
}

func TestAFindingOfARecoveryDatesFromTheLastOutage(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	for range 2 {
		s.reply(status502, s.during(10*time.Second))
		s.crawl(60, time.Second, exitA)
	}
	wantEqual(s, "within the last minute", s.finding(gatewayapi.Recovered).For.Duration() < time.Minute, true)
}

func TestA429ForNewExitsIsReportedAsALimitOnlyForAVendorsIDs(t *testing.T) {
	for e, want := range map[blocks.Exit]gatewayapi.Conclusion{
		vendorIDs(1)[0]: gatewayapi.Limits, exitA: gatewayapi.Failing,
	} {
		tell(t, e.Group, func(s *story) {
			s.reply(status429)
			s.crawl(4, time.Second, e)
			s.wantFindings(want)
		})
	}
}
