package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// refusingStory is about a site that challenges the exits, which blocks a new group after three.
func refusingStory(t *testing.T, refused ...blocks.Exit) *story {
	s := newStory(t, controlPath("/control"))
	s.reply(captcha)
	for _, e := range refused {
		s.get(e, "")
	}
	return s
}

func TestGroup_ThatIsBlockedGivesEachUntriedMemberOneTryUpTo32(t *testing.T) {
	exits := list(40)
	s := refusingStory(t, exits[:3]...)
	trial := s.standing(exits[0]).Until
	s.wait(time.Second)

	for _, e := range exits[3:32] {
		s.wantAccess(e, blocks.Open)
		s.get(e, "")
		s.wantAccess(e, blocks.GroupBlocked)
	}

	s.wantAccess(exits[32], blocks.GroupBlocked)
	added := exits[33]
	added.Joined = s.now
	s.wantAccess(added, blocks.Open)
	if got := s.standing(exits[0]).Until; !got.Equal(trial) {
		t.Errorf("the further refusals have put the trial off by %v", got.Sub(trial))
	}
}

func TestGroup_ThatIsBlockedHasOneTrialAtATime(t *testing.T) {
	exits := pool(3)
	s := refusingStory(t, exits...)
	s.wait(time.Minute)
	s.wantAccess(exits[1], blocks.Open)
	s.sendMany(1, exits[0])
	s.wantAccess(exits[1], blocks.GroupBlocked)
}

func TestGroup_ThatIsBlockedAfterAPurchaseDoublesItsIntervalOnlyWithEachTrial(t *testing.T) {
	exits := pool(4)
	s := refusingStory(t)
	s.get(exits[0], "", bestEffort)
	s.hear(gatewayapi.ExitTried, exits[0], "team")
	for _, e := range exits[1:] {
		s.get(e, "")
	}

	successor := blocks.Exit{ID: "successor", Group: "pool", GroupSize: len(exits), Joined: s.now}
	s.get(successor, "")
	s.wait(time.Minute)
	s.get(exits[1], "")
	if next := s.standing(exits[1]).Until.Sub(s.now); next.Round(time.Second) != 2*time.Minute {
		t.Errorf("the second trial follows the first after %v", next)
	}
}

func TestGroup_APageDoesNotInterruptTheCheckOfAnExitThatWasSetAsideBefore(t *testing.T) {
	exits := pool(4)
	s := refusingStory(t, exits[0])
	s.wait(time.Minute)
	s.holdsControls = true
	rejection := s.get(exits[0], "")
	s.reply(okPage)
	s.warmUp(exits[1])
	s.sendControls()
	s.wantVerdict(rejection, blocks.Occasional)
}

func TestGroup_ThatIsBlockedKeepsOnlyItsFixedExitsThatWork(t *testing.T) {
	s, exits, id := newStory(t), list(8), vendorIDs(1)[0]
	s.warmUp(append(exits, id)...)
	s.observe(blocks.Prohibition{Group: "list"})
	s.observe(blocks.Prohibition{Group: "vendor"})
	s.wantAccess(exits[0], blocks.Open)
	s.wantAccess(id, blocks.GroupBlocked)

	// Pauses would open the circuit breaker of a group that is not blocked, and so end the block.
	s.reply(status429)
	for _, e := range exits[:4] {
		s.get(e, "")
	}
	s.wantAccess(exits[0], blocks.GroupBlocked)
}

func TestGroup_ALongListThatIsRefusedThroughoutNeedsTenURLsInAll(t *testing.T) {
	for name, c := range map[string]struct {
		exits     []blocks.Exit
		hasWorked bool
		// want is how many URLs are refused until an exit is taken out of use.
		want int
	}{
		"a list of eight":                            {list(8), false, 10},
		"each of twenty entries gets its try":        {list(20), false, 20},
		"each of three entries needs ten URLs":       {list(3), false, 28},
		"so does each of eight, once one has worked": {list(8), true, 73},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, asPost)
			if c.hasWorked {
				s.warmUp(blocks.Exit{ID: "removed", Group: "list"})
				s.wait(time.Minute)
			}

			s.reply(status403)
			urls := 1
			for urls < 100 && s.get(c.exits[(urls-1)%len(c.exits)], "").Verdict != blocks.ExitRefused {
				urls++
			}

			if urls != c.want {
				t.Errorf("it takes %d URLs, want %d", urls, c.want)
			}
		})
	}
}

func TestGroup_OneURLThatIsRefusedAgainAndAgainSetsNoExitAside(t *testing.T) {
	s, a := newStory(t), list(1)[0]
	s.reply(status403)
	for range 20 {
		s.get(a, "/admin")
	}
	s.wantAccess(a, blocks.Open)
}

func TestGroup_WorksWithStaticFilesOnlyAtASiteThatRefusesThemToo(t *testing.T) {
	s, exits, listed := newStory(t), pool(3), list(1)[0]
	s.reply(okFile)
	s.warmUp(exits[:2]...)
	s.reply(captcha, through(exits[1]))
	s.get(exits[1], "", controlPath("/control"))
	wantEffects[blocks.Ban](s, 0)
	if s.site.Group("pool").HasWorked {
		t.Error("a file shows that the pool works, although many sites serve those to banned addresses")
	}

	// The control of the refused exit is a file too.
	s.reply(captcha, through(exits[0], exits[2]))
	s.get(exits[0], "")
	wantEffects[blocks.Ban](s, 1)
	s.get(exits[2], "")
	wantEffects[blocks.Ban](s, 1)
	s.warmUp(listed)
	if !s.site.Group("list").HasWorked {
		t.Error("a file does not show that the list works")
	}
}

func TestGroup_WorksWithSignedFilesOnlyAtASiteWithoutPages(t *testing.T) {
	for _, hasPages := range []bool{false, true} {
		s := newStory(t)
		if hasPages {
			s.warmUp(list(1)...)
		}

		s.reply(okFile)
		s.get(pool(1)[0], "", func(f *fetch) { f.Link = ownership.Lasting })
		if works := s.site.Group("pool").HasWorked; works == hasPages {
			t.Errorf("the site has pages: %t; a signed file shows that the pool works: %t", hasPages, works)
		}
	}
}

func TestGroup_KeepsThePagesOfAProxyThatWasOnlyAssumedToRotate(t *testing.T) {
	s, id := newStory(t), vendorIDs(1)[0]
	fixed := blocks.Exit{ID: id.Vendor, Group: id.Group, GroupSize: 1}
	s.reply(status429, times(1))
	s.get(fixed, "")
	s.observe(blocks.Rotation{ID: fixed.ID})
	s.warmUp(id)
	if !s.site.HasServed(fixed.ID) {
		t.Error("the page does not count for the proxy")
	}
}
