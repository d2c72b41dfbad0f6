package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// rejectAll has the site give that response to all exits for that many seconds of a crawl, and
// returns the bans.
func rejectAll(s *story, response site.Summary, seconds int, exits ...blocks.Exit) []blocks.Ban {
	s.forget()
	s.reply(response, s.during(time.Duration(seconds)*time.Second))
	s.crawl(seconds, time.Second, exits...)
	return effectsOf[blocks.Ban](s)
}

func TestIfAllExitsAreRejectedAPoolReplacesOneAsATrial(t *testing.T) {
	for _, c := range []struct {
		name     string
		exits    []blocks.Exit
		response site.Summary
		trials   int
		isRare   bool
	}{
		{"a refusal", pool(3), status403, 1, false},
		{"a firewall", pool(3), noConnect, 1, true},
		{"a list, which gets no new address", list(3), status403, 0, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.exits...)
			rejectAll(s, c.response, 120, c.exits...)
			for _, ban := range wantEffects[blocks.Ban](s, c.trials) {
				wantEqual(s, "rationed across sites", ban.Trial, c.isRare)
				wantEqual(s, "rationed for this site", ban.TrialAfter > 0, !c.isRare)
			}
			wantEqual(s, "the finding of a firewall", s.finding(gatewayapi.Firewalls), nil)
			wantEqual(s, "the finding of a ban", s.finding(gatewayapi.Bans) != nil, c.trials == 0)
		})
	}
}

func TestTheBanOfOneExitIsNoTrialAndIsReportedByItsSign(t *testing.T) {
	for response, finding := range map[site.Summary]gatewayapi.Conclusion{
		status403: gatewayapi.Bans, noConnect: gatewayapi.Firewalls,
	} {
		tell(t, response.Name, func(s *story) {
			s.warmUp(exitA, exitB)
			s.reply(response, through(exitA))
			s.crawl(40, time.Second, exitA, exitB)
			wantEqual(s, "the ban", wantEffects[blocks.Ban](s, 1)[0], blocks.Ban{Exit: exitA})
			wantEqual(s, "reported", s.finding(finding) != nil, true)
		})
	}
}

func TestASecondTrialWithinTenMinutesIsOnlyForARefusal(t *testing.T) {
	for second, trials := range map[site.Summary]int{status403: 1, status429: 0} {
		tell(t, second.Name, func(s *story) {
			s.warmUp(exitA, exitB, exitC)
			wantEqual(s, "trials in an outage", len(rejectAll(s, noConnect, 60, exitA, exitB, exitC)), 1)
			s.crawl(30, time.Second, exitA, exitB, exitC)
			wantEqual(s, "later trials", len(rejectAll(s, second, 200, exitA, exitB, exitC)), trials)
		})
	}
}

func TestNoFurtherTrialIsBoughtOnceTheOldExitsHaveComeBackAfterOne(t *testing.T) {
	for name, c := range map[string]struct{ first, second int }{"after a trial": {1, 0}, "without one": {0, 1}} {
		tell(t, name, func(s *story) {
			s.warmUp(exitA, exitB)
			s.site.NeedsNoExit = c.first == 0
			wantEqual(s, "first trials", len(rejectAll(s, status403, 40, exitA, exitB)), c.first)
			s.site.NeedsNoExit = false
			s.meet(status502, exitC) // the brief trouble of the new exit does not settle the trial
			s.warmUp(exitC)
			s.crawl(60, time.Second, exitA, exitB)
			wantEqual(s, "second trials", len(rejectAll(s, status403, 120, exitA, exitB)), c.second)
		})
	}
}

func TestTheNextTrialFollowsAMinuteAfterTheNewExitWasRefusedToo(t *testing.T) {
	for name, c := range map[string]struct {
		isNew  bool
		trials int
	}{"the new exit": {true, 1}, "an old one that had no request before": {false, 0}} {
		tell(t, name, func(s *story) {
			exits := pool(4)
			s.warmUp(exits[:3]...)
			wantEqual(s, "first trials", len(rejectAll(s, status403, 30, exits[:3]...)), 1)
			if c.isNew {
				exits[3].Joined = s.now
			}
			wantEqual(s, "trials within a minute", len(rejectAll(s, status403, 55, exits...)), 0)
			wantEqual(s, "trials afterwards", len(rejectAll(s, status403, 60, exits...)), c.trials)
		})
	}
}

func TestOnlyTheBanOfAnExitThatHadWorkedSparesTheNextItsWait(t *testing.T) {
	ids := vendorIDs(1)
	for _, c := range []struct {
		name   string
		served []blocks.Exit
		first  blocks.Exit
		want   blocks.Verdict
	}{
		{"an exit that had worked", []blocks.Exit{exitC}, exitC, blocks.ExitRefused},
		{"an unusable exit", nil, exitC, blocks.Paused},
		{"a vendor's ID, which is dropped without waiting", ids, ids[0], blocks.Paused},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(append(c.served, exitA)...)
			s.reply(status403, through(exitA, c.first))
			s.get(c.first, "")
			s.crawl(20, time.Second, exitB)
			s.wantAccess(c.first, blocks.Excluded)
			s.wantVerdict(s.get(exitA, ""), c.want)
		})
	}
}

func TestAFirewallIsCertainOnlyAfterTwoBansOfReliableExitsThatHadWorked(t *testing.T) {
	flaky := exitB
	flaky.Flaky = true
	for _, c := range []struct {
		name      string
		second    blocks.Exit
		hasWorked bool
		unsure    bool
	}{
		{"two such exits", exitB, true, false},
		{"an exit that has never worked", exitB, false, true},
		{"a flaky proxy", flaky, true, true},
	} {
		tell(t, c.name, func(s *story) {
			if c.hasWorked {
				s.warmUp(c.second)
			}
			s.banThrough(noConnect, exitA, exitC)
			s.reply(noConnect, through(c.second))
			s.crawl(60, time.Second, c.second, exitC)
			wantEffects[blocks.Ban](s, 1)
			wantEqual(s, "unsure", s.finding(gatewayapi.Firewalls).Unsure, c.unsure)
		})
	}
}

func TestASiteThatTheCrawlHasLeftBansOnlyExitsThatCostNothing(t *testing.T) {
	for e, bans := range map[blocks.Exit]int{exitA: 0, list(1)[0]: 1} {
		tell(t, e.Group, func(s *story) {
			s.warmUp(e)
			s.site.NeedsNoExit = true
			s.reply(captcha)
			s.get(e, "")
			wantEffects[blocks.Ban](s, bans)
		})
	}
}

func TestTheTestsOfABannedExitLeaveItsCooldown(t *testing.T) {
	s := newStory(t)
	s.banThrough(status403, exitA, exitB)
	s.wait(10 * time.Minute)
	s.wantAccess(exitA, blocks.Excluded)
}

func TestALateCooldownDoesNotProlongAPause(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.meet(status429, exitA)
	s.observe(blocks.Exclusion{ID: exitA.ID, Until: s.now.Add(time.Hour)})
	s.wait(time.Second)
	s.wantAccess(exitA, blocks.Open)
}

func TestAnUnbanClearsOnlyItsExitsAndLetsAControlFinish(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB, exitC)
	s.reply(captcha, toClients)
	s.reply(captcha, through(exitA, exitB))
	s.get(exitA, "")
	s.get(exitB, "")
	s.holdsControls = true

	waiting := s.get(exitC, "")
	s.observe(blocks.Unban{Exits: map[string]bool{exitA.ID: true, exitC.ID: true}})
	s.sendControls()
	s.wantAccess(exitA, blocks.Open)
	s.wantAccess(exitB, blocks.Excluded)
	s.wantVerdict(waiting, blocks.Occasional)
}

func TestAVendorsIDIsDroppedIfItsControlCannotReachTheSiteEither(t *testing.T) {
	id := vendorIDs(1)[0]
	for _, c := range []struct {
		name     string
		exit     blocks.Exit
		response site.Summary
		option   option
		drops    int
	}{
		{"a dead peer", id, timedOut, noGuess, 1},
		{"a timeout without a control", id, timedOut, bestEffort, 0},
		{"a limit", id, status429, noGuess, 0},
		{"a member of a pool", exitA, timedOut, noGuess, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.exit)
			s.reply(c.response)
			s.get(c.exit, "", c.option)
			wantEffects[blocks.Drop](s, c.drops)
		})
	}
}

func TestOnlyTheFirstPageOfAnUnluckyExitPutsOffTheBansOfOthers(t *testing.T) {
	for _, c := range []struct {
		name      string
		response  site.Summary
		hasWorked bool
		want      blocks.Access
	}{
		{"an exit that never had a turn", status429, false, blocks.AwaitsTest},
		{"one that had worked", status429, true, blocks.Excluded},
		{"one whose ban is lifted", status403, true, blocks.Excluded},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, exitB)
			if c.hasWorked {
				s.warmUp(exitC)
			}
			s.reply(status429, through(exitA))
			s.reply(c.response, through(exitC), s.during(time.Minute))
			s.crawl(330, time.Second/3, exitA, exitB, exitC, exitB)
			s.wantAccess(exitA, c.want)
		})
	}
}

func TestATrialIsNoEvidenceOfAFirewall(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB)
	s.reply(noConnect, through(exitA, exitB))
	s.crawl(60, time.Second, exitA, exitB)
	wantEqual(s, "a trial", wantEffects[blocks.Ban](s, 1)[0].Trial, true)
	s.crawl(20, time.Second, exitC)
	wantEffects[blocks.Ban](s, 2)
	wantEqual(s, "unsure", s.finding(gatewayapi.Firewalls).Unsure, true)
}

func TestAKnownBanEndsOnceAllNewMembersOfItsPoolAreRefused(t *testing.T) {
	successors, ids := pool(6)[3:], vendorIDs(40)
	for i := range successors {
		successors[i].GroupSize = exitA.GroupSize
	}

	for _, c := range []struct {
		crawl   string
		refused []blocks.Exit
		want    blocks.Verdict
	}{
		{"a limit on all exits follows a ban", successors, blocks.Paused},
		{"some of a cloud's addresses are unusable", successors[:2], blocks.ExitRefused},
		{"the site has always refused another pool", members("other", 3, true), blocks.ExitRefused},
		{"a vendor in a higher tier has only refused IDs left", ids[1:], blocks.ExitRefused},
	} {
		tell(t, c.crawl, func(s *story) {
			s.banThrough(status403, exitA, exitB)
			s.warmUp(ids[0])
			s.reply(status403)
			for _, e := range c.refused {
				s.get(e, "", controlPath("/control"))
			}
			s.wantVerdict(s.get(exitB, ""), c.want)
		})
	}
}

// A process starts within a moment, and can use up its allowance before the other exits have had
// the test that makes their bans lasting.
func TestAQuickNewExitBringsTheDecisiveTestsOfTheOldOnesForward(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB)
	s.reply(status429, through(exitA, exitB))
	s.crawl(20, time.Second/20, exitA)
	for len(effectsOf[blocks.Ban](s)) == 0 && s.now.Sub(storyStart) < time.Hour {
		s.crawl(2, time.Second/20, exitA, exitB)
	}
	s.warmUp(exitC)
	wantEffects[blocks.Ban](s, 2)
}

// Under a small limit on all exits together, most exits find the site closed again after each end
// that it has stated.
func TestASiteThatStatesTrueEndsGetsNoControlsForABan(t *testing.T) {
	s, limit := newStory(t), retryAfter(status403, 5*time.Second)
	s.warmUp(exitA)
	s.knows(limit, factLimit, factTrueEnds)
	s.reply(limit)
	s.crawl(30, time.Second, exitA)
	s.forget()
	s.crawl(90, time.Second, exitA)
	s.wantControls()
}

func TestAfterANeedlessTrialARefusalThatEndsByItselfBuysNoExit(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB, exitC)
	s.reply(status403, s.during(25*time.Second))
	s.crawl(60, time.Second, exitA, exitB, exitC)
	banned := wantEffects[blocks.Ban](s, 1)[0].Exit
	left := slices.DeleteFunc(pool(3), func(e blocks.Exit) bool { return e.ID == banned.ID })

	s.forget()
	s.reply(status403, through(left[0]))
	s.crawl(180, time.Second, left...)
	wantEffects[blocks.Ban](s, 0)
}

func TestARefusedNewIDIsDroppedAlsoWhileItsVendorIsServed(t *testing.T) {
	s, ids := newStory(t, controlPath("/health")), vendorIDs(2)
	s.holdsControls = true
	s.reply(status403, through(ids[0]))
	refused := s.get(ids[0], "")
	s.warmUp(ids[1])

	s.sendControls()
	s.wantVerdict(refused, blocks.ExitRefused)
	wantEffects[blocks.Drop](s, 1)
}
