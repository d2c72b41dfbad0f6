package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// refuseOldExits has the site refuse all exits but the last, after so many pages each, until a pool
// has had its trial. It returns the last exit, which has had no request.
func refuseOldExits(s *story, exits []blocks.Exit, pages int) blocks.Exit {
	old := exits[:len(exits)-1]
	for range pages {
		s.warmUp(old...)
	}
	s.reply(status403, through(old...))
	s.crawl(20, time.Second, old...)
	s.forget()
	return exits[len(exits)-1]
}

func TestComparison_TheOldExitsAreReplacedOnlyIfTheNewOneDoesBetter(t *testing.T) {
	for _, c := range []struct {
		site string
		// The new exit gets firstPages at once, and laterPages after the tests of the old exits.
		allowance, firstPages, laterPages int
		refusedBetween                    bool
		bans                              int
	}{
		{site: "a limit on all exits lets one page through", allowance: 20, firstPages: 1},
		{site: "it lets several through at once", allowance: 20, firstPages: 8},
		{site: "it has refilled a little during the tests", allowance: 20, firstPages: 1, laterPages: 2},
		{
			site: "it refuses the new exit, and then reopens", allowance: 20,
			firstPages: 1, refusedBetween: true, laterPages: 3,
		},
		{site: "a ban leaves the new exit working", allowance: 20, firstPages: 1, laterPages: 3, bans: 2},
		{site: "another gateway has got a part of an allowance", allowance: 8, firstPages: 6, bans: 2},
		{site: "each address has a small allowance", allowance: 4, firstPages: 4, bans: 2},
	} {
		tell(t, c.site, func(s *story) {
			fresh := refuseOldExits(s, pool(4), c.allowance)
			for range c.firstPages {
				s.warmUp(fresh)
			}

			if c.refusedBetween {
				s.reply(status403, s.during(time.Second/10))
				s.get(fresh, "")
			}

			s.wait(2 * time.Second)
			for range c.laterPages {
				s.warmUp(fresh)
			}
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestComparison_PagesThatArriveAfterTheRefusalCountTowardsTheAllowance(t *testing.T) {
	s := newStory(t)
	fresh := refuseOldExits(s, pool(4), 2)
	arrive := s.request("").send(fresh)
	s.warmUp(fresh)
	s.reply(status403)
	s.get(fresh, "")
	wantEffects[blocks.Ban](s, 0)
	arrive()
	wantEffects[blocks.Ban](s, 3) // the new exit is used up too
}

func TestComparison_TheNextTrialFollowsAMinuteAfterASinglePage(t *testing.T) {
	s, exits := newStory(t), pool(4)
	s.warmUp(refuseOldExits(s, exits, 20))
	wantEqual(s, "trials within a minute", len(rejectAll(s, status403, 55, exits...)), 0)
	wantEqual(s, "trials afterwards", len(rejectAll(s, status403, 30, exits...)), 1)
}

func TestComparison_AChallengeStillBansWithoutWaiting(t *testing.T) {
	s := newStory(t)
	fresh := refuseOldExits(s, pool(4), 20)
	s.warmUp(fresh)
	s.reply(captcha, through(fresh))
	s.wantVerdict(s.get(fresh, ""), blocks.ExitRefused)
}

func TestComparison_PagesOfAnotherMemberDoNotSettleIt(t *testing.T) {
	s, exits := newStory(t), pool(5)
	s.warmUp(refuseOldExits(s, exits[:4], 20))
	s.wait(2 * time.Second)
	s.warmUp(exits[4], exits[4], exits[4]) // the limit may have reopened since the tests
	wantEffects[blocks.Ban](s, 0)
}

func TestComparison_AListNeedsNoneBecauseItsBansCostNothing(t *testing.T) {
	s := newStory(t)
	s.warmUp(refuseOldExits(s, list(4), 20))
	s.wait(time.Second)
	wantEffects[blocks.Ban](s, 3)
}

// A limit may have ended since the last test of an old exit, which an idle crawl does not repeat.
func TestComparison_PagesAfterItsEndBanNothing(t *testing.T) {
	s := newStory(t)
	fresh := refuseOldExits(s, pool(4), 20)
	s.warmUp(fresh)
	s.holdsControls = true
	s.advanceTo(s.now.Add(2 * time.Minute))
	s.warmUp(fresh, fresh, fresh)
	wantEffects[blocks.Ban](s, 0)
}

// A site can give the addresses of one network more pages than those of another.
func TestComparison_TheAllowanceIsThatOfTheSamePool(t *testing.T) {
	s, other := newStory(t), members("other", 1, false)[0]
	s.crawl(20, 0, other)
	s.reply(status403, through(other))
	fresh := refuseOldExits(s, pool(4), 2)
	s.get(other, "")
	s.warmUp(fresh, fresh)
	wantEffects[blocks.Ban](s, 2)
}

func TestComparison_AnOldExitThatIsBeingCheckedIsLeftToItsControl(t *testing.T) {
	s, exits := newStory(t), pool(4)
	fresh := refuseOldExits(s, exits, 2)
	slowPageArrives := s.request("").send(fresh)
	s.warmUp(fresh)
	s.reply(status403)
	s.get(fresh, "")
	s.holdsControls = true
	s.advanceTo(s.now.Add(12 * time.Second))

	waiting := s.get(exits[1], "")
	slowPageArrives()
	s.wantAccess(exits[1], blocks.AwaitsControl)
	s.sendControls()
	s.wantVerdict(waiting, blocks.ExitRefused)
}

func TestComparison_AKnownBanNeedsNone(t *testing.T) {
	s, exits := newStory(t), pool(4)
	fresh := refuseOldExits(s, exits, 20)
	s.observe(blocks.SharedEvent{Kind: gatewayapi.ExitBanned, ID: exits[1].ID})
	s.warmUp(fresh)
	wantEffects[blocks.Ban](s, 2)
}

func TestComparison_AMemberThatJoinsAWorkingPoolDelaysNoBan(t *testing.T) {
	s := newStory(t)
	s.crawl(40, 0, exitA, exitB)
	s.reply(status403, through(exitA))
	s.get(exitA, "")
	s.crawl(15, time.Second, exitB)
	s.warmUp(exitC)
	s.crawl(5, time.Second, exitB)
	wantEffects[blocks.Ban](s, 1)
}

func TestComparison_AnOutageThatAnOldExitEndsDelaysNoTrial(t *testing.T) {
	s := newStory(t)
	s.crawl(40, 0, exitA, exitB)
	rejectAll(s, noConnect, 4, exitA, exitB)
	s.wait(15 * time.Second)
	s.warmUp(exitA)
	wantEqual(s, "trials", len(rejectAll(s, noConnect, 55, exitA, exitB)), 1)
}

// Sessions keep their exits, so the new one may get no further request.
func TestComparison_WithoutFurtherPagesASecondTestSoonDecides(t *testing.T) {
	s, exits := newStory(t), pool(4)
	s.crawl(60, 0, exits[:3]...)
	s.reply(status429, through(exits[:3]...))
	s.crawl(300, time.Second, exits[:3]...)
	s.forget()
	s.warmUp(exits[3])
	wantEffects[blocks.Ban](s, 0)
	s.wait(15 * time.Second)
	wantEffects[blocks.Ban](s, 2)
}

func TestComparison_ALimitOfTheNewExitWithAnotherSignDelaysNoBan(t *testing.T) {
	s := newStory(t)
	fresh := refuseOldExits(s, pool(4), 20)
	s.warmUp(fresh)
	s.meet(status429, fresh)
	s.wait(2 * time.Second)
	s.warmUp(fresh, fresh, fresh)
	wantEffects[blocks.Ban](s, 2)
}

func TestComparison_AMemberThatHasNeverWorkedLowersNoAllowance(t *testing.T) {
	s, exits := newStory(t), pool(4)
	s.crawl(16, 0, exits[:2]...)
	s.reply(status429, through(exits[:3]...))
	s.crawl(300, time.Second, exits[:3]...)
	s.forget()
	for range 5 {
		s.warmUp(exits[3])
	}
	wantEffects[blocks.Ban](s, 0)
}

// In a large pool under a small limit on all exits, each opening can go to a member that has not
// worked before.
func TestComparison_AKnownLimitGetsNoEarlierTests(t *testing.T) {
	s, exits := newStory(t), pool(4)
	s.crawl(60, 0, exits[:3]...)
	s.knows(status429, factEnds)
	s.reply(status429, through(exits[:3]...))
	s.crawl(300, time.Second, exits[:3]...)
	s.warmUp(exits[3])
	wantEqual(s, "paused for over a minute", s.standing(exits[2]).Until.Sub(s.now) > time.Minute, true)
}
