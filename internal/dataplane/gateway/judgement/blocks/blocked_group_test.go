package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// blockPool has the site refuse the three members of the pool, which have never worked.
func blockPool(s *story) {
	s.reply(status403)
	for _, e := range pool(3) {
		s.get(e, "", controlPath("/health"))
	}
	s.wantAccess(exitA, blocks.GroupBlocked)
	s.forget()
}

func TestOneExitThatIsSetAsideAgainAndAgainBlocksNoGroup(t *testing.T) {
	s := newStory(t, controlPath("/health"))
	s.reply(status403)
	s.crawl(5, 2*time.Minute, exitA)
	wantEqual(s, "blocked", s.site.Group("pool").Blocked, false)
}

func TestOnlyTheTimedTrialOfTheLastGroupBuysAnExit(t *testing.T) {
	newcomer := pool(4)[3]
	for _, c := range []struct {
		name   string
		exit   blocks.Exit
		mayBuy bool
		bans   int
	}{
		{"no other group is left", exitA, true, 1},
		{"another group is", exitA, false, 0},
		{"the first try of a new member", newcomer, true, 0},
	} {
		tell(t, c.name, func(s *story) {
			blockPool(s)
			s.mayBuy = c.mayBuy
			s.wait(time.Minute)
			s.wantVerdict(s.get(c.exit, ""), blocks.ExitRefused)
			s.wantControls()
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestARefusedTrialNeedsNoMoreEvidence(t *testing.T) {
	for _, response := range []site.Summary{status403, withoutPrice} {
		tell(t, response.Name, func(s *story) {
			blockPool(s)
			s.wait(time.Minute)
			s.wantVerdict(s.meet(response, exitA), blocks.ExitRefused)
			wantEqual(s, "the time until the next trial", s.standing(exitB).Until.Sub(s.now), 2*time.Minute)
		})
	}

	tell(t, "a trial with a control gets it", func(s *story) {
		blockPool(s)
		s.wait(time.Minute)
		wantControlFor(s, status403, exitA, "/health")
	}, controlPath("/health"))
}

func TestTheTryOfANewMemberDoesNotEndATrialThatIsUnderWay(t *testing.T) {
	s := newStory(t)
	blockPool(s)
	s.wait(time.Minute)
	s.request("").send(exitA)
	s.get(pool(4)[3], "")
	s.wait(10 * time.Second)
	s.wantAccess(exitB, blocks.GroupBlocked)
}

func TestARefusalThatWasUnderWayWhenItsGroupWasBlockedNeedsNoControl(t *testing.T) {
	late := pool(4)[3]
	for _, c := range []struct {
		name      string
		response  site.Summary
		hasWorked bool
		controls  int
	}{
		{"a refusal", status403, false, 0},
		{"an exit that has got files", status403, true, 1},
		{"a limit", status429, false, 1},
	} {
		tell(t, c.name, func(s *story) {
			if c.hasWorked {
				s.meet(okFile, late)
			}
			s.reply(c.response)
			arrive := s.request("", noGuess).send(late)
			blockPool(s)
			arrive()
			wantEqual(s, "controls", len(s.controls), c.controls)
		}, controlPath("/health"))
	}
}

func TestTheTestsOfABannedExitDoNotBringTheNextTrialForward(t *testing.T) {
	s := newStory(t, controlPath("/health"))
	blockPool(s)
	s.mayBuy = true
	s.wait(time.Minute)
	s.get(exitA, "")
	s.wait(time.Minute)
	s.wantAccess(exitB, blocks.GroupBlocked)
}

func TestAnExitThatWasPausedBeforeItsGroupWasBlockedBuysNoTrial(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.reply(status403)
	s.get(exitA, "")
	s.observe(blocks.Prohibition{Group: "pool"})
	s.wait(time.Minute)
	wantEffects[blocks.Ban](s, 0)
}

func TestAChallengedExitIsBannedOnceItsGroupIsServedEvenForAnOlderRequest(t *testing.T) {
	s := newStory(t, controlPath("/health"))
	arrive := s.request("").send(exitB)
	s.wait(time.Second)
	s.reply(captcha)
	s.get(exitA, "")
	wantEffects[blocks.Ban](s, 0)
	arrive()
	wantEffects[blocks.Ban](s, 1)
}

func TestAChallengedTrialBansNoExitThatHasWorkedWhileAnotherGroupIsLeft(t *testing.T) {
	s := newStory(t, controlPath("/health"))
	s.warmUp(exitA)
	s.meet(status502, exitA)
	s.observe(blocks.Prohibition{Group: "pool"})
	s.wait(time.Hour)

	s.reply(captcha)
	s.wantVerdict(s.get(exitA, ""), blocks.ExitRefused)
	wantEffects[blocks.Ban](s, 0)
}

func TestAControlThatShowsNothingDoesNotFailATrialThatIsUnderWay(t *testing.T) {
	s := newStory(t)
	s.reply(status403, times(2))
	refused := s.get(exitA, "/item")
	s.observe(blocks.Prohibition{Group: "pool"})
	s.wait(time.Hour)
	s.request("").send(exitA)

	s.forget()
	s.observe(blocks.ServedElsewhere{
		RejectedTry: refused, Control: blocks.Control{Path: "/item", Source: blocks.Fetched},
	})
	s.sendControls()
	s.wantControls("/item")
	if wait := s.standing(exitB).Until.Sub(s.now); wait > time.Minute {
		t.Errorf("the next trial is in %v, as after a refusal", wait)
	}
}

func TestAnExitIsQuarantinedIfAFirewallHasNeverLetItsGroupThrough(t *testing.T) {
	s := newStory(t, controlPath("/health"))
	s.warmUp(list(1)...)
	s.reply(noConnect, through(exitA))

	s.wantVerdict(s.get(exitA, "", noGuess), blocks.ExitRefused)
	s.wantAccess(exitA, blocks.Excluded)
	wantEffects[blocks.Ban](s, 0)
}
