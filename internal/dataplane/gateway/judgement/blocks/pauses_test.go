package blocks_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func onPlatform(f *fetch) { f.Corroborated = true }

func TestAControlTestsAPausedExitOnlyIfARequestWillNotDo(t *testing.T) {
	for _, c := range []struct {
		name      string
		exit      blocks.Exit
		response  site.Summary
		options   []option
		facts     []string
		byControl bool
	}{
		{"a limit, which the next request tests", exitA, status429, nil, nil, false},
		{"a confirmed limit", exitA, status429, []option{noGuess}, nil, false},
		{"a limit on a request that is not repeated", exitA, status429, []option{lastTry}, nil, true},
		{"the same with an end in an hour", exitA, retryAfter(status429, time.Hour), []option{lastTry}, nil, false},
		{"an end in two minutes, which is no ban", exitA, retryAfter(status429, 2*time.Minute), nil, nil, false},
		{"a refusal, which a cache may hide from a request", exitA, status403, nil, nil, true},
		{"a refusal that is known as a limit", exitA, status403, nil, []string{factLimit}, false},
		{"a timeout, for which a request would wait too long", exitA, timedOut, nil, nil, true},
		{"a server error", exitA, status502, []option{noGuess}, nil, false},
		{"a vendor's ID", vendorIDs(1)[0], status429, []option{lastTry}, nil, false},
		{"a subresource", exitA, status429, []option{lastTry, bestEffort}, nil, false},
		{"a host of a platform", exitA, status429, []option{lastTry, onPlatform}, nil, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.exit)
			s.knows(c.response, c.facts...)
			s.reply(c.response)
			s.get(c.exit, "", c.options...)
			s.forget()
			s.wait(6 * time.Minute)
			wantEqual(s, "tested by a control", len(s.controls) > 0, c.byControl)
		})
	}

	tell(t, "a front page that has not been rejected shows nothing", func(s *story) {
		s.warmUp(exitA)
		s.meet(status429, exitA, lastTry)
		s.wait(time.Minute)
		s.wantControls()
	}, asPost)

	tell(t, "one that has been does", func(s *story) {
		s.warmUp(exitA)
		s.reply(timedOut, times(2))
		s.get(exitA, "")
		s.wait(time.Second)
		s.wantControls("/?_", "/?_")
	}, asPost)
}

func TestControlsGoOnTestingAnExitIfNoRequestWaitsForIt(t *testing.T) {
	for _, c := range []struct {
		name  string
		facts []string
		tests int
	}{
		{"an outage", nil, 3},
		{"a known limit, which controls would use up", []string{factLimit}, 1},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.knows(status429, c.facts...)
			s.reply(status429)
			s.get(exitA, "", lastTry)
			s.wait(10 * time.Second)
			wantEqual(s, "tests", len(s.controls), c.tests)
		})
	}

	tell(t, "a request that is not repeated has confirmed an error", func(s *story) {
		s.warmUp(exitA)
		s.reply(status502, times(3))
		s.get(exitA, "")
		s.wantVerdict(s.get(exitA, ""), blocks.Paused)
		s.wait(time.Second)
		wantEqual(s, "the standing", s.standing(exitA), blocks.Availability{})
	}, lastTry)
}

func TestTheTestThatDecidesOnABanIsAControlAfterOneThroughAnotherExit(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitB, exitA)
	s.reply(status429, through(exitA))
	s.crawl(70, time.Second, exitA)
	s.wantControls()
	s.crawl(40, time.Second, exitA)
	wantEffects[blocks.Ban](s, 1)
	s.wait(time.Minute)

	var through []string
	for _, v := range s.controls {
		through = append(through, v.exit.ID)
	}

	if want := []string{exitB.ID, exitA.ID, exitA.ID, exitA.ID}; !slices.Equal(through, want) {
		t.Errorf("the controls have gone through %v, want %v", through, want)
	}
}

func TestTheFirstTestsGoThroughThePausedExitAlone(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitB, exitA)
	s.reply(status403, through(exitA))
	s.get(exitA, "")
	s.wait(10 * time.Second)
	wantEqual(s, "a control through another exit", slices.ContainsFunc(s.controls, through(exitB)), false)
}

func TestTestsAreSkippedWhileNoRequestWaits(t *testing.T) {
	tell(t, "a paused exit is tested for the first seconds", func(s *story) {
		s.warmUp(exitA)
		s.site.NeedsNoExit = true
		s.isIdle = true
		s.reply(status403)
		s.get(exitA, "")
		s.forget()
		s.wait(time.Hour)
		wantEqual(s, "tests", len(s.controls), 5)
		wantEqual(s, "the next request is the test", s.standing(exitA).Test, true)
	})

	tell(t, "an exit that rests is not tested", func(s *story) {
		entry := list(1)[0]
		s.warmUp(entry)
		s.isIdle = true
		s.reply(status403)
		s.get(entry, "")
		s.forget()
		s.wait(time.Minute)
		s.wantControls()
	})

	tell(t, "a banned exit is tested again once requests wait", func(s *story) {
		s.banThrough(status403, exitA, exitB)
		s.isIdle = true
		s.reply(okPage)
		s.wait(5 * time.Minute)
		s.wantControls()
		s.isIdle = false
		s.wait(15 * time.Second)
		wantEffects[blocks.Lift](s, 1)
	})

	tell(t, "unless its tests have been called off", func(s *story) {
		s.banThrough(status403, exitA, exitB)
		s.observe(blocks.TestSkipped{Check: s.checks[0]})
		s.wait(5 * time.Minute)
		s.wantControls()
	})

	tell(t, "calling off an old check leaves the present one", func(s *story) {
		s.warmUp(exitA)
		s.meet(status403, exitA)
		old := effectsOf[blocks.SendControls](s)[0].Check
		s.reply(status403, times(2))
		s.get(exitA, "")
		s.observe(blocks.TestSkipped{Check: old})
		s.wait(time.Second)
		wantEqual(s, "the standing", s.standing(exitA), blocks.Availability{})
	})
}

func TestTheFirstPauseIsLongerForAnExitThatHasNeverWorkedUnlikeItsGroup(t *testing.T) {
	for _, c := range []struct {
		name   string
		served []blocks.Exit
		want   []time.Duration
	}{
		{"an exit that has worked", []blocks.Exit{exitA}, []time.Duration{time.Second / 4, time.Second}},
		{"a new group", nil, []time.Duration{time.Second / 4, time.Second}},
		{"a new exit", []blocks.Exit{exitB}, []time.Duration{time.Second, 4 * time.Second}},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.served...)
			for _, want := range c.want {
				s.meet(status429, exitA)
				wantEqual(s, "the pause", s.standing(exitA).Until.Sub(s.now), want)
				s.wait(want)
			}
		})
	}
}

func TestRequestsWaitForATestThatMayWellFail(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		options  []option
		pauses   int
		want     blocks.Access
	}{
		{"a first pause on suspicion", status429, nil, 1, blocks.Open},
		{"a second pause", status429, nil, 2, blocks.AwaitsTest},
		{"a confirmed limit", status429, []option{noGuess}, 1, blocks.AwaitsTest},
		{"a stated end", retryAfter(status429, time.Second), nil, 1, blocks.AwaitsTest},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.reply(c.response)
			for range c.pauses {
				s.get(exitA, "", c.options...)
				s.wait(time.Second)
			}
			s.request("").send(exitA)
			s.wantAccess(exitA, c.want)
		})
	}
}

func TestOnlyALastingRefusalWithoutAnEndIsNotWorthWaitingFor(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		seconds  int
		want     blocks.Access
	}{
		{"a refusal for two minutes", status403, 120, blocks.Excluded},
		{"for three seconds", status403, 3, blocks.AwaitsTest},
		{"a limit", status429, 120, blocks.AwaitsTest},
		{
			"a refusal with an end, which is tested every five minutes",
			retryAfter(status403, time.Hour), 1000, blocks.AwaitsTest,
		},
	} {
		tell(t, c.name, func(s *story) {
			s.site.NeedsNoExit = true
			s.warmUp(exitA)
			s.reply(c.response)
			s.crawl(c.seconds, time.Second, exitA)
			s.wantAccess(exitA, c.want)
		})
	}
}

func TestOneRequestInFiveMinutesTestsALongEnd(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB)
	s.reply(retryAfter(status429, time.Hour), times(2))
	s.get(exitA, "")
	s.get(exitB, "")
	s.wait(5 * time.Minute)
	s.wantAccess(exitB, blocks.Open)

	arrive := s.request("").send(exitA)
	s.wantAccess(exitB, blocks.AwaitsTest)
	arrive()
	s.wantAccess(exitA, blocks.Open)
	s.wantAccess(exitB, blocks.Open)
}

func TestTheTestAfterAShortPauseDoesNotPutOffThatOfALongEnd(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA, exitB)
	s.meet(retryAfter(status429, time.Hour), exitA)
	s.wait(4 * time.Minute)
	s.meet(status429, exitB)
	s.wait(time.Minute)
	s.warmUp(exitB)
	s.wantAccess(exitA, blocks.Open)
}

func TestA429OfALoginPausesItsExitOnlyBrieflyIfNoControlTellsThemApart(t *testing.T) {
	for login, stated := range map[uint64]bool{0: true, 1: false} {
		tell(t, fmt.Sprint("login ", login), func(s *story) {
			s.get(exitA, "", asPost)
			s.wantVerdict(s.meet(retryAfter(status429, time.Minute), exitA, withLogin(login), noGuess), blocks.Paused)
			wantEqual(s, "the exit waits for the stated end", s.standing(exitA).Stated, stated)
		})
	}
}

func TestOnlyTheFirstPauseWithoutAControlLeavesTheURLInDoubt(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.reply(status429)
	arrive := s.request("").send(exitA)
	s.wantVerdict(s.get(exitA, ""), blocks.PausedOnSuspicion)
	s.wantVerdict(arrive(), blocks.Paused)
	s.wait(time.Second)
	s.wantVerdict(s.get(exitA, ""), blocks.Paused)
}

func TestFourPausesInARowLookLikeAnOutageOnlyIfTheExitsStandForTheirGroup(t *testing.T) {
	long, ids := list(10), vendorIDs(4)
	for _, c := range []struct {
		name           string
		served, paused []blocks.Exit
		fourth         blocks.Verdict
	}{
		{"entries that have worked", long[:4], long[:4], blocks.Paused},
		{"a list that has never worked", nil, long[:4], blocks.Paused},
		{
			"one entry that keeps failing its tests", long[:2],
			[]blocks.Exit{long[0], long[0], long[0], long[1]}, blocks.Paused,
		},
		{"a vendor's IDs", ids, ids, blocks.Paused},
		{"unusable entries of a list that works", long[9:], long[:4], blocks.PausedOnSuspicion},
		{"a short list, whose pauses keep the tests rare", list(4), list(4), blocks.PausedOnSuspicion},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.served...)
			for _, e := range c.paused[:3] {
				s.meet(status429, e)
				s.wait(time.Second)
			}
			s.wantVerdict(s.meet(status429, c.paused[3]), c.fourth)
		})
	}
}

func TestDuringAnOutageATestHoldsTheOthersBackUnlessItsExitIsUnusable(t *testing.T) {
	long, ids := list(10), vendorIDs(6)
	for _, c := range []struct {
		name           string
		served, paused []blocks.Exit
		want           blocks.Access
	}{
		{"an entry that has worked", long[:5], long[:5], blocks.AwaitsTest},
		{"a list that has never worked", nil, long[:5], blocks.AwaitsTest},
		{"a vendor's new ID", ids[5:], ids[:5], blocks.AwaitsTest},
		{"an unusable entry", long[1:5], long[:5], blocks.Open},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(c.served...)
			for _, e := range c.paused {
				s.meet(status429, e)
			}
			s.wait(5 * time.Second)
			s.request("").send(c.paused[0])
			s.wantAccess(c.paused[1], c.want)
		})
	}
}

func TestWhatTheEndOfAPauseShowsAboutItsSign(t *testing.T) {
	const trueEnds = "true_ends"
	statesEnd := retryAfter(status429, time.Second)
	for _, c := range []struct {
		name     string
		exit     blocks.Exit
		response site.Summary
		options  []option
		pauses   int
		fact     string
		learned  bool
	}{
		{"two confirmed pauses have ended", exitA, status429, []option{noGuess}, 2, factEnds, true},
		{"one has, which may be chance", exitA, status429, []option{noGuess}, 1, factEnds, false},
		{"the URLs may have been the cause", exitA, status429, nil, 2, factEnds, false},
		{"a new exit may just have been slow to start", exitB, status429, []option{noGuess}, 2, factEnds, false},
		{"a stated end was true", exitA, statesEnd, nil, 1, trueEnds, true},
		{"none was stated", exitA, status429, nil, 1, trueEnds, false},
		{"the exit was not paused for it", exitA, retryAfter(status503, time.Second), nil, 1, trueEnds, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.reply(c.response)
			for range c.pauses {
				s.get(c.exit, "", c.options...)
				s.wait(5 * time.Second)
			}

			s.reply(okPage)
			s.warmUp(c.exit)
			wantEqual(s, "learned "+c.fact, hasLearned(s, c.fact), c.learned)
		})
	}

	tell(t, "a ban that is lifted shows no true end", func(s *story) {
		s.banThrough(retryAfter(status403, time.Second), exitA, exitB)
		s.reply(okPage)
		for len(effectsOf[blocks.Lift](s)) == 0 && s.now.Sub(storyStart) < time.Hour {
			s.wait(time.Second)
		}
		wantEffects[blocks.Lift](s, 1)
		wantEqual(s, "learned", hasLearned(s, trueEnds), false)
	})
}

func TestAStatedEndThatVariesComesFromALimiter(t *testing.T) {
	for second, want := range map[time.Duration]bool{time.Minute: false, 50 * time.Second: true} {
		tell(t, second.String(), func(s *story) {
			s.warmUp(exitA, exitB)
			s.meet(retryAfter(status429, time.Minute), exitA)
			s.meet(status502, exitC)
			s.meet(retryAfter(status429, second), exitB)
			wantEqual(s, "ends by itself", hasLearned(s, factEnds), want)
		})
	}
}

func TestAnExitThatAPlatformRejectsIsPausedWithoutAControl(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)

	s.meet(status403, exitA, onPlatform)
	s.wantControls()
	s.wantAccess(exitA, blocks.AwaitsTest)
}
