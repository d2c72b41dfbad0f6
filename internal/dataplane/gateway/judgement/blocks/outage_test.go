package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestOutage_IsReportedOnlyIfTheSiteWasClosedForSeconds(t *testing.T) {
	const none, unsure, certain = "none", "unsure", "certain"
	exits := pool(8)
	a, b, last, fresh := exits[0], exits[1], exits[6], exits[7]

	// fail has each exit get server errors until it is paused.
	fail := func(s *story, exits ...blocks.Exit) {
		end := s.replyUntil(status502)
		for _, e := range exits {
			s.get(e, "", noGuess)
		}
		end()
	}

	for name, c := range map[string]struct {
		before func(s *story)
		closed time.Duration
		// served gets the next page.
		served blocks.Exit
		want   string
	}{
		"an exit fails and comes back":         {func(s *story) { fail(s, a) }, 5 * time.Second, a, certain},
		"it comes back within a second":        {func(s *story) { fail(s, a) }, time.Second, a, none},
		"the requests have only waited for it": {func(s *story) { fail(s, a) }, 5 * time.Second, b, none},
		"the exit that worked last has failed": {func(s *story) { fail(s, last) }, 5 * time.Second, b, unsure},
		"so many have failed that others were spared": {
			func(s *story) { fail(s, exits[:4]...) }, 5 * time.Second, last, unsure,
		},
		"only a new address is served": {func(s *story) { fail(s, last) }, 5 * time.Second, fresh, none},
		"a new exit has failed with the others": {
			func(s *story) { fail(s, last, fresh) }, 5 * time.Second, fresh, unsure,
		},
		"the exit that comes back had met a limit": {func(s *story) {
			s.reply(status429, times(1))
			s.get(a, "")
			fail(s, last)
		}, 5 * time.Second, a, unsure},
		"a slow page from before the outage arrives during it": {func(s *story) {
			arrive := s.sendMany(1, b)
			fail(s, a)
			arrive()
		}, 5 * time.Second, a, certain},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(exits[:7]...)
			c.before(s)
			s.wait(c.closed)
			s.warmUp(c.served)

			got := none
			switch f := s.finding(gatewayapi.Recovered); {
			case f == nil:
			case f.Unsure:
				got = unsure
			default:
				got = certain
			}

			if got != c.want {
				t.Errorf("the recovery is reported as %s, want %s", got, c.want)
			}
		})
	}
}

func TestOutage_AStrayErrorBeforeAQuietTimeIsNone(t *testing.T) {
	s, exits := newStory(t), pool(2)
	s.warmUp(exits...)
	s.reply(status502, times(1))
	s.get(exits[0], "")
	s.wait(5 * time.Second)
	s.warmUp(exits...)
	s.wantUnsure(gatewayapi.Errs, false)
}

func TestOutage_EndsThePausesOfOtherExitsIfTheirTestsAreHarmless(t *testing.T) {
	exits := pool(3)
	a, b, neverServed, foreign := exits[0], exits[1], exits[2], list(1)[0]
	for name, c := range map[string]struct {
		response site.Summary
		// other has just begun a pause when the site serves a again.
		other blocks.Exit
		want  blocks.Access
	}{
		"server errors":                        {status502, b, blocks.Open},
		"failed connections":                   {noConnect, b, blocks.Open},
		"429, which a test could prolong":      {status429, b, blocks.AwaitsTest},
		"maintenance with a stated end":        {retryAfter(status503, 3*time.Second), b, blocks.AwaitsTest},
		"an exit of another group":             {status502, foreign, blocks.AwaitsTest},
		"an exit that has never worked anyway": {status502, neverServed, blocks.AwaitsTest},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(foreign, b, a)
			end := s.replyUntil(c.response)
			s.get(a, "", noGuess)
			s.wait(4 * time.Second)
			s.get(c.other, "", noGuess)
			end()
			s.warmUp(a)
			s.wantAccess(c.other, c.want)
		})
	}
}

func TestOutage_OnlyTheReturnOfARejectedExitEndsThePausesOfOthers(t *testing.T) {
	exits := pool(8)
	a, b, other, fresh := exits[0], exits[1], exits[6], exits[7]
	failing := func(s *story, exits ...blocks.Exit) {
		for _, e := range exits {
			s.get(e, "", noGuess)
		}
	}

	for name, c := range map[string]struct {
		// before ends with the failure of b, and served then gets a page.
		before func(s *story)
		served blocks.Exit
		want   blocks.Access
	}{
		"a short outage has opened the circuit breaker": {func(s *story) {
			failing(s, a, exits[2], exits[3], exits[4])
			s.wait(time.Second)
			failing(s, b)
		}, a, blocks.Open},
		"two proxies have failed while the site served another": {func(s *story) {
			failing(s, a)
			s.crawlFor(4*time.Second, other)
			failing(s, b)
		}, a, blocks.AwaitsTest},
		"the page is for an exit that has never failed": {func(s *story) {
			failing(s, a)
			s.wait(4 * time.Second)
			failing(s, b)
		}, other, blocks.AwaitsTest},
		"the page is for a new address with one stray error": {func(s *story) {
			failing(s, a)
			s.wait(4 * time.Second)
			s.get(fresh, "")
			failing(s, b)
		}, fresh, blocks.AwaitsTest},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(exits[1:7]...)
			s.warmUp(a)
			end := s.replyUntil(status502, func(v visit) bool { return v.exit != other })
			c.before(s)
			end()
			s.warmUp(c.served)
			s.wantAccess(b, c.want)
		})
	}
}

func TestOutage_ASlowPageFromBeforeItEndsNoPause(t *testing.T) {
	s, exits := newStory(t), pool(8)
	s.warmUp(exits...)
	slowPage := s.sendMany(1, exits[0])
	s.reply(status502)
	for _, e := range exits[:4] {
		s.get(e, "", noGuess)
	}
	slowPage()
	s.wantAccess(exits[3], blocks.AwaitsTest)
}

func TestOutage_DoesNotCountTowardsTheBanOfAnExitThatIsSlowToReturn(t *testing.T) {
	exits := list(2)
	a, b := exits[0], exits[1]
	for name, c := range map[string]struct {
		hasWorked, wasUnusable bool
		closed                 time.Duration
		// wantRestart says that the time of b's rejections counts from the end of the outage.
		wantRestart bool
	}{
		"it has worked": {hasWorked: true, closed: 10 * time.Second, wantRestart: true},
		"it was failing before, but had worked": {
			hasWorked: true, wasUnusable: true, closed: 10 * time.Second, wantRestart: true,
		},
		"it has joined during a long outage":  {closed: 2 * time.Minute, wantRestart: true},
		"it has joined during a short outage": {closed: 10 * time.Second},
		"it was unusable before the outage":   {wasUnusable: true, closed: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			if c.hasWorked {
				s.warmUp(b)
			}
			s.warmUp(a)
			s.reply(status503, through(b))
			if c.wasUnusable {
				s.crawlFor(2*time.Second, a, b)
			}

			end := s.replyUntil(status503)
			s.crawlFor(c.closed, a, b)
			end()
			s.request("").untilServed(a)
			s.crawlFor(2*time.Second, a, b)
			rejectedFor := s.wantFinding(gatewayapi.Failing).For.Duration()
			if restarted := rejectedFor < 3*time.Second; restarted != c.wantRestart {
				t.Errorf("two seconds after the outage, the exit counts as rejected for %v", rejectedFor)
			}
		})
	}
}

func TestOutage_ANewExitIsHeldOnlyForTestsThatCanShowABan(t *testing.T) {
	exits := list(3)
	old, other, fresh := exits[0], exits[1], exits[2]
	for name, c := range map[string]struct {
		response site.Summary
		closed   time.Duration
		before   func(s *story)
		served   blocks.Exit
		want     blocks.Access
	}{
		"a lasting 429":            {status429, 2 * time.Minute, nil, fresh, blocks.AwaitsTest},
		"a 429 that may still end": {status429, 10 * time.Second, nil, fresh, blocks.Open},
		"an exit of another group": {status429, 2 * time.Minute, nil, pool(1)[0], blocks.Open},
		"an exit that is not new":  {status429, 2 * time.Minute, nil, other, blocks.Open},
		"the outage has ended before": {
			status429, 2 * time.Minute, func(s *story) { s.warmUp(other) }, fresh, blocks.Open,
		},
		"the site has now stated an end": {status429, 2 * time.Minute, func(s *story) {
			s.reply(retryAfter(status429, time.Minute), through(old))
			s.failTests(1, old)
		}, fresh, blocks.Open},
		"another gateway tests the old exit": {status429, 2 * time.Minute, func(s *story) {
			s.observe(blocks.SharedEvent{
				ID: old.ID, Kind: gatewayapi.ExitTried, At: s.now, Group: old.Group, Principal: "team",
			})
		}, fresh, blocks.Open},
		"the old exit is being checked": {status429, 2 * time.Minute, func(s *story) {
			s.holdsControls = true
			s.get(old, "", func(f *fetch) { f.NeedsProof = true })
			s.advanceTo(s.now.Add(time.Minute))
			s.get(old, "")
		}, fresh, blocks.Open},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(other, old)
			s.reply(c.response, through(old))
			s.exits = nil // the tests of old go through no other exit
			s.crawlFor(c.closed, old)
			if c.before != nil {
				c.before(s)
			}

			s.warmUp(c.served)
			s.wantAccess(c.served, c.want)
		})
	}
}

func TestOutage_APoolsTrialThatIsServedBansTheOldExitsAtOnce(t *testing.T) {
	s, exits := newStory(t), pool(3)
	old, successor := exits[:2], exits[2]
	s.warmUp(old...)
	s.reply(status429, through(old...))
	s.crawlFor(3*time.Minute, old...)
	if ban := wantEffects[blocks.Ban](s, 1)[0]; !ban.Trial {
		t.Fatalf("the first ban is no trial: %+v", ban)
	}
	s.crawlFor(time.Minute, successor)
	wantEffects[blocks.Ban](s, 2)
}
