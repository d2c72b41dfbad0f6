package blocks

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

func TestPurchase_ARequestThatHasOvertakenTheFirstRejectionPreventsNoTrial(t *testing.T) {
	began, sign := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), site.Sign{Outcome: site.Limited, Name: "429"}
	now := began.Add(2 * model.SlowBanAfter)
	for servedAfter, want := range map[time.Duration]exitEffect{
		5 * time.Millisecond: banAsTrial, time.Minute: noEffect,
	} {
		s := NewTable(anyPage).Open(Key{}, "shop.test", "team", began)
		x := &exit{Replaceable: true, servedPage: true}
		x.rejectionRun = rejectionRun{since: began, sign: sign, lasting: true}
		known := moment{s, now}.factsAbout(x, &group{served: began.Add(servedAfter)}, exitEvent{
			kind: confirmed, sign: sign, sent: now,
		})
		if got := purchase(x.rejectionRun, known, now); got != want {
			t.Errorf("with a last page %v into the streak, the effect is %d, want %d", servedAfter, got, want)
		}
	}
}

func TestPurchase_ALastingRejectionBuysAnExitOnlyIfThatHelps(t *testing.T) {
	for name, c := range map[string]struct {
		facts exitFacts
		want  exitEffect
	}{
		"a firewall":                      {exitFacts{}, banExit},
		"the crawl has left":              {exitFacts{buysInVain: true}, noEffect},
		"a section, and a listed proxy":   {exitFacts{banOnlyHarms: true}, noEffect},
		"a flaky proxy that never worked": {exitFacts{flaky: true}, noEffect},
		"a flaky proxy that has":          {exitFacts{flaky: true, hasWorked: true}, banExit},
	} {
		c.facts.groupServed = true
		c.facts.othersServed = true
		if got := purchase(rejectionRun{
			since: epoch, sign: site.Timeout, lasting: true, pauses: rules.PausesToRuleOutHangs,
		}, c.facts, at(60)); got != c.want {
			t.Errorf("%s: the effect is %d, want %d", name, got, c.want)
		}
	}
}

func TestPurchase_ARefusalWhoseStatedEndsVaryMustLastLonger(t *testing.T) {
	sign := site.Sign{Outcome: site.Refused, Name: "403", HasRetryAfter: true}
	for second, want := range map[time.Duration]time.Duration{
		5 * time.Second: model.BanAfter, 3 * time.Second: time.Minute,
	} {
		s := newScene(sign).site
		s.Judge(Rejection{Exit: Exit{ID: "a"}, Sign: sign, RetryAfter: 5 * time.Second}, epoch)
		s.Judge(Rejection{Exit: Exit{ID: "b"}, Sign: sign, RetryAfter: second}, epoch)
		if got := s.lastingAfter(&rejectionRun{since: epoch, sign: sign}, epoch); got != want {
			t.Errorf("after ends of 5s and %v, a ban takes %v, want %v", second, got, want)
		}
	}
}

func TestPurchase_AnExitThatNeverHadATurnBuysNoTrialWhileItsGroupIsServed(t *testing.T) {
	k := rejectionRun{since: epoch, sign: site.Reset, lasting: true, singledOut: 1}
	for groupServed, want := range map[bool]exitEffect{true: noEffect, false: banAsTrial} {
		f := exitFacts{endsByItself: true, mayTry: true, groupServed: groupServed}
		if got := purchase(k, f, at(600)); got != want {
			t.Errorf("with groupServed %t, the effect is %d, want %d", groupServed, got, want)
		}
	}
}

func TestPurchase_OneUnluckyTestBuysNoExitWhereTheSiteClosesForAll(t *testing.T) {
	sign := site.Sign{Outcome: site.Failed, Name: "503"}
	for name, f := range map[string]exitFacts{
		"a limit": {endsByItself: true}, "an outage": {hasWorked: true, reopened: at(30)},
	} {
		f.groupServed = true
		f.lastingAfter = model.SlowBanAfter
		k := rejectionRun{since: epoch, last: epoch, sign: sign, pauses: 1}
		now := epoch
		for i, step := range []struct {
			othersServed bool
			want         exitEffect
		}{{false, noEffect}, {true, noEffect}, {false, noEffect}, {true, noEffect}, {true, banExit}} {
			now = now.Add(time.Minute)
			f.othersServed = step.othersServed
			k.add(exitEvent{kind: confirmed, sign: sign, sent: now, now: now}, f)
			if got := purchase(k, f, now); got != step.want {
				t.Errorf("%s: the effect of test %d is %d, want %d", name, i, got, step.want)
			}
		}
	}
}

func TestPurchase_TheFirstPageOfAnUnluckyExitExcusesTheTestsOfOthers(t *testing.T) {
	sign := site.Sign{Outcome: site.Failed, Name: "503"}
	for singledOut, want := range map[int]exitEffect{0: banExit, 1: noEffect} {
		s := NewTable(anyPage).Open(Key{}, "shop.test", "team", epoch)
		lucky := Exit{ID: "lucky"}
		s.Judge(Rejection{Exit: lucky, Sent: at(119), Sign: sign}, at(119))
		s.exits[lucky.ID].rejectionRun.singledOut = singledOut
		s.ObserveServed(&Served{Exit: lucky, Sent: at(120)}, at(120))

		other := rejectionRun{
			since: epoch, last: at(100), sign: sign, pauses: 1, singledOut: rules.TestsToRuleOutLuck - 1,
		}
		f := exitFacts{
			endsByItself: true, groupServed: true, othersServed: true,
			lastingAfter: model.SlowBanAfter, reopened: s.history.reopened,
		}
		other.add(exitEvent{kind: confirmed, sign: sign, sent: at(121), now: at(121)}, f)
		if got := purchase(other, f, at(121)); got != want {
			t.Errorf("after the page of an exit that was singled out %d times, the effect is %d, want %d",
				singledOut, got, want)
		}
	}
}

func TestPurchase_ATimeoutAndItsControlBuyNoExitUntilTestsFailToo(t *testing.T) {
	for name, c := range map[string]struct {
		afterBan, flaky bool
		wantControls    int
	}{
		"the first ban":                   {wantControls: 3},
		"a further ban":                   {afterBan: true, wantControls: 1},
		"a further ban, of a flaky proxy": {afterBan: true, flaky: true, wantControls: 2},
	} {
		f := exitFacts{
			hasWorked: true, groupHasWorked: true, groupServed: true,
			othersServed: true, lastingAfter: model.BanAfter,
		}
		f.bansByAddress = c.afterBan
		f.flaky = c.flaky

		x := exitState{phase: confirming, rejectionRun: rejectionRun{since: epoch, last: at(12), sign: site.Timeout}}
		controls := 0
		for now := at(22); x.phase != banned && controls < 10; now = now.Add(model.QuietPause) {
			x = x.next(exitEvent{kind: confirmed, sign: site.Timeout, sent: now.Add(-10 * time.Second), now: now},
				f).exitState
			controls++
		}

		if controls != c.wantControls {
			t.Errorf("%s: it takes %d controls, want %d", name, controls, c.wantControls)
		}
	}
}

func TestPurchase_AProxyThatHangsGetsTwoTestsBeforeAnyFirstPurchase(t *testing.T) {
	alone := exitFacts{
		hasWorked: true, groupHasWorked: true, groupServed: true,
		othersServed: true, lastingAfter: model.BanAfter,
	}

	together := exitFacts{hasWorked: true, groupHasWorked: true, mayTry: true, lastingAfter: model.BanAfter}
	afterTimeout := rejectionRun{since: epoch, last: at(12), sign: site.Timeout}
	afterLimit := rejectionRun{since: epoch, last: at(12), sign: tooMany, pauses: 3}
	for name, c := range map[string]struct {
		before rejectionRun
		sign   site.Sign
		facts  exitFacts
		want   exitEffect
	}{
		"its controls cannot connect":  {afterTimeout, site.NoConnection, alone, banExit},
		"no other exit is served":      {afterTimeout, site.Timeout, together, banAsTrial},
		"it was paused for a limit":    {afterLimit, site.Timeout, alone, banExit},
		"a limit has paused all exits": {afterLimit, site.Timeout, together, banAsTrial},
	} {
		x := exitState{phase: confirming, rejectionRun: c.before}
		for i, want := range []exitEffect{beginPause, beginPause, c.want} {
			sent := at(30).Add(time.Duration(i) * time.Minute)
			got := x.next(exitEvent{kind: confirmed, sign: c.sign, sent: sent, now: sent.Add(40 * time.Second)},
				c.facts)
			if got.effect != want {
				t.Errorf("%s: the effect of control %d is %d, want %d", name, i+1, got.effect, want)
			}
			x = got.exitState
		}
	}
}

func TestPurchase_AControlThatMeetsALimitRightAfterItsRequestBuysNoExitIfAnEarlierOneWasServed(t *testing.T) {
	f := exitFacts{
		hasWorked: true, groupServed: true, othersServed: true, endsByItself: true,
		lastingAfter: model.SlowBanAfter,
	}
	for wasServed, want := range map[bool]exitEffect{true: beginPause, false: banExit} {
		x := exitState{phase: confirming, rejectionRun: rejectionRun{
			since: epoch, last: at(200), sign: tooMany, pauses: 10, confirmed: true, lasting: true,
		}}
		if wasServed {
			x = x.next(exitEvent{kind: unexplained, now: at(201)}, f).exitState
			x = x.next(exitEvent{kind: requestRejected, sign: tooMany, sent: at(300), now: at(300)}, f).exitState
		}

		control := x.rejectionRun.last.Add(time.Second)
		if got := x.next(exitEvent{kind: confirmed, sign: tooMany, sent: control, now: control},
			f).effect; got != want {
			t.Errorf("with an earlier control that was served: %t, the effect is %d, want %d", wasServed, got, want)
		}
	}
}

func TestPurchase_OnlyTheBuyingTrialOfABlockedGroupBuysAnExit(t *testing.T) {
	refusal := rejectionRun{since: epoch, sign: forbidden, lasting: true}
	for role, want := range map[role]exitEffect{newcomer: noEffect, timedTrial: noEffect, buyingTrial: banAsTrial} {
		if got := purchase(refusal, exitFacts{role: role}, at(60)); got != want {
			t.Errorf("for the role %d, the effect is %d, want %d", role, got, want)
		}
	}
}

func TestPurchase_TheTrialOfABlockedGroupBuysNoExitForALimitOrAnOutage(t *testing.T) {
	for _, sign := range []site.Sign{tooMany, unavailable, site.NoConnection} {
		if got := purchase(rejectionRun{since: epoch, sign: sign, lasting: true},
			exitFacts{role: buyingTrial}, at(600)); got != noEffect {
			t.Errorf("for %s, the effect is %d", sign.Name, got)
		}
	}
}

func TestPurchase_WeighsWhatTheOtherExitsAndEarlierBansHaveShown(t *testing.T) {
	lasting := func(sign site.Sign) rejectionRun {
		return rejectionRun{since: epoch, sign: sign, lasting: true, pauses: len(pauses)}
	}
	for _, c := range []struct {
		crawl        string
		rejectionRun rejectionRun
		facts        exitFacts
		want         exitEffect
	}{
		{
			"a new member gets 429, and its group was last served long before that test",
			lasting(tooMany), exitFacts{groupServed: true}, noEffect,
		},
		{
			"a site that has banned one exit with 429 does so with the last one",
			lasting(tooMany), exitFacts{hasWorked: true, bansByAddress: true}, banExit,
		},
		{
			"a site bans a pool's exits one after the other, until none is served",
			lasting(forbidden), exitFacts{hasWorked: true, groupServed: true, mayTry: true}, banAsTrial,
		},
		{
			"an exit misses the end of an outage, while only another tier is served",
			lasting(unavailable), exitFacts{hasWorked: true, othersServed: true, reopened: at(30)}, noEffect,
		},
		{
			"a new member misses each opening of a limit with 403, which its group gets",
			lasting(forbidden), exitFacts{groupServed: true, endsByItself: true, mayTry: true}, noEffect,
		},
		{
			"a challenge for a new member, at a site that also has outages",
			rejectionRun{since: epoch, sign: challenge}, exitFacts{groupServed: true, reopened: at(30)}, banExit,
		},
		{
			"a trial has not helped, but the site has never reopened by itself since",
			lasting(forbidden), exitFacts{hasWorked: true, othersServed: true, ignoresAddress: true}, banExit,
		},
		{
			"a challenge, although one has once ended by itself after a trial",
			rejectionRun{since: epoch, sign: challenge},
			exitFacts{hasWorked: true, ignoresAddress: true, endsByItself: true}, banExit,
		},
		{
			"a new pool is challenged from its first request on",
			rejectionRun{since: epoch, sign: challenge}, exitFacts{mayTry: true}, noEffect,
		},
		{
			"a flaky proxy that has never worked is refused, which chance does not explain",
			lasting(forbidden), exitFacts{flaky: true, groupServed: true, othersServed: true}, banExit,
		},
	} {
		if got := purchase(c.rejectionRun, c.facts, at(600)); got != c.want {
			t.Errorf("%s: the effect is %d, want %d", c.crawl, got, c.want)
		}
	}
}

// purchase returns what rules.Ban decides about an exit with the rejections k.
func purchase(k rejectionRun, f exitFacts, now time.Time) exitEffect {
	x := transition{rejectionRun: k}
	return x.askBanRules(f, now)
}
