package blocks

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

var (
	epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

	forbidden   = site.Sign{Outcome: site.Refused, Name: "403"}
	challenge   = site.Sign{Outcome: site.Refused, Name: "cf-mitigated", Final: true}
	tooMany     = site.Sign{Outcome: site.Limited, Name: "429"}
	tooManyTill = site.Sign{Outcome: site.Limited, Name: "429", HasRetryAfter: true}
	unavailable = site.Sign{Outcome: site.Failed, Name: "503"}
	badGateway  = site.Sign{Outcome: site.Failed, Name: "502"}
)

// at returns the time that many seconds after the first rejection.
func at(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }

func TestAnExitMovesBetweenItsPhases(t *testing.T) {
	in := func(p phase, sign site.Sign) exitState {
		return exitState{
			phase: p, until: at(1),
			rejectionRun: rejectionRun{since: epoch, last: epoch, sign: sign, pauses: 1},
		}
	}

	event := func(kind exitEventKind, sign site.Sign, seconds float64) exitEvent {
		return exitEvent{kind: kind, sign: sign, sent: at(seconds), now: at(seconds)}
	}
	worked := exitFacts{hasWorked: true, groupHasWorked: true, othersServed: true, lastingAfter: model.BanAfter}
	rejected := func(sign site.Sign, seconds float64, action rules.Action) exitEvent {
		e := event(requestRejected, sign, seconds)
		e.action = action
		return e
	}

	justRejected := func(sign site.Sign) exitState {
		return exitState{
			phase:        confirming,
			rejectionRun: rejectionRun{since: epoch, last: at(100), sign: sign, lasting: true},
		}
	}

	limited := worked
	limited.endsByItself = true
	withBadURLs := limited
	withBadURLs.meansBadURL = true
	oftenTested := justRejected(tooMany)
	oftenTested.rejectionRun.pauses = 5

	lastingLimit := justRejected(tooMany)
	lastingLimit.phase = paused
	onTrial := in(banned, forbidden)
	onTrial.rejectionRun.trial = true
	shownBefore := in(confirming, forbidden)
	shownBefore.rejectionRun.confirmed = true

	usedID := exitFacts{rotating: true, hasWorked: true, groupHasWorked: true, lastingAfter: model.SlowBanAfter}
	forbiddenTill := site.Sign{Outcome: site.Refused, Name: "403", HasRetryAfter: true}
	var none site.Sign
	for _, c := range []struct {
		name   string
		from   exitState
		event  exitEvent
		facts  exitFacts
		phase  phase
		effect exitEffect
	}{
		{"an untried exit is served", exitState{}, event(requestServed, none, 0), exitFacts{}, working, noEffect},
		{
			"a rejection may be chance", exitState{phase: working},
			rejected(badGateway, 0, rules.KeepInUse), worked, suspected, noEffect,
		},
		{
			"a refusal gets a control", exitState{phase: working},
			rejected(forbidden, 0, rules.SendControl), worked, confirming, sendControl,
		},
		{
			"a known limit pauses at once", exitState{phase: working},
			rejected(tooMany, 0, rules.Pause), worked, paused, beginPause,
		},
		{
			"a suspected exit is served", in(suspected, badGateway),
			event(requestServed, none, 1), exitFacts{}, working, noEffect,
		},
		{
			"an older success clears no suspicion", in(suspected, badGateway),
			event(requestServed, none, -1), exitFacts{}, suspected, noEffect,
		},
		{
			"a second rejection gets a control", in(suspected, badGateway),
			rejected(badGateway, 1, rules.SendControl), worked, confirming, sendControl,
		},
		{
			"the URL works elsewhere", in(suspected, forbidden),
			event(urlWorksElsewhere, none, 1), worked, confirming, sendControl,
		},
		{
			"the URL works elsewhere too late", exitState{phase: working},
			event(urlWorksElsewhere, none, 1), worked, working, noEffect,
		},
		{
			"only the control clears", in(confirming, forbidden),
			event(requestServed, none, 2), exitFacts{}, confirming, noEffect,
		},
		{
			"one control is enough for several rejections", in(confirming, forbidden),
			rejected(forbidden, 2, rules.SendControl), worked, confirming, noEffect,
		},
		{"the control works", in(confirming, forbidden), event(cleared, none, 1), exitFacts{}, working, noEffect},
		{
			"the control shows nothing", in(confirming, forbidden),
			event(unexplained, none, 1), worked, suspected, noEffect,
		},
		{
			"the control shows nothing about a 429", in(confirming, tooMany),
			event(unexplained, none, 1), worked, paused, beginPause,
		},
		{
			"a late control that shows nothing", exitState{phase: working},
			event(unexplained, none, 1), worked, working, noEffect,
		},
		{
			"the control is rejected", in(confirming, forbidden),
			event(confirmed, forbidden, 1), worked, paused, beginPause,
		},
		{
			"the control is challenged", in(confirming, challenge),
			event(confirmed, challenge, 1), worked, banned, banExit,
		},
		{
			"the exit has never worked", in(confirming, forbidden),
			event(confirmed, forbidden, 1), exitFacts{}, quarantined, noEffect,
		},
		{
			"a vendor's ID that has worked", in(confirming, forbidden), event(confirmed, forbidden, 1),
			exitFacts{rotating: true, hasWorked: true}, banned, banExit,
		},
		{
			"a vendor's ID that has not", in(confirming, forbidden), event(confirmed, forbidden, 1),
			exitFacts{rotating: true, groupHasWorked: true}, quarantined, noEffect,
		},
		{
			"a failed trial", in(confirming, forbidden), event(confirmed, forbidden, 1),
			exitFacts{role: timedTrial, hasWorked: true, groupHasWorked: true}, quarantined, noEffect,
		},
		{
			"a success during the pause", in(paused, tooMany),
			event(requestServed, none, 0.5), exitFacts{}, paused, noEffect,
		},
		{
			"a rejection during the pause", in(paused, tooMany),
			rejected(tooMany, 0.5, rules.Pause), worked, paused, noEffect,
		},
		{"the test is served", in(paused, tooMany), event(requestServed, none, 1), exitFacts{}, working, noEffect},
		{
			"the test is rejected", in(paused, forbidden),
			rejected(forbidden, 1, rules.Pause), worked, paused, beginPause,
		},
		{
			"a lasting rejection gets a control", in(paused, forbidden),
			rejected(forbidden, 16, rules.Pause), worked, confirming, sendControl,
		},
		{
			"a best-effort request sends none", in(paused, forbidden),
			rejected(forbidden, 16, rules.PauseWithoutControl), worked, paused, beginPause,
		},
		{
			"a lasting rejection is confirmed", in(confirming, forbidden),
			event(confirmed, forbidden, 16), worked, banned, banExit,
		},
		{
			"a control right after a request, under a limit", justRejected(tooMany),
			event(confirmed, tooMany, 101), limited, paused, beginPause,
		},
		{"the same after many tests", oftenTested, event(confirmed, tooMany, 101), limited, banned, banExit},
		{
			"the same if some URLs are always rejected", oftenTested,
			event(confirmed, tooMany, 101), withBadURLs, paused, beginPause,
		},
		{"a control well after such a URL", oftenTested, event(confirmed, tooMany, 112), withBadURLs, banned, banExit},
		{
			"a control well after a request", justRejected(tooMany),
			event(confirmed, tooMany, 112), limited, banned, banExit,
		},
		{
			"a control right after a request, without a limit", justRejected(forbidden),
			event(confirmed, forbidden, 101), worked, banned, banExit,
		},
		{
			"an exit that was quarantined is served", in(quarantined, forbidden),
			event(requestServed, none, 0.5), exitFacts{}, working, noEffect,
		},
		{
			"its group is served", in(quarantined, forbidden), event(groupServed, none, 2),
			exitFacts{groupServed: true}, paused, beginPause,
		},
		{
			"its group is served after a challenge", in(quarantined, challenge),
			event(groupServed, none, 2), exitFacts{groupServed: true}, banned, banExit,
		},
		{
			"the group of a working exit is served", exitState{phase: working},
			event(groupServed, none, 2), exitFacts{}, working, noEffect,
		},
		{
			"a banned exit is banned once", in(banned, challenge),
			event(confirmed, challenge, 2), worked, banned, noEffect,
		},
		{
			"a banned exit passes its test", in(banned, forbidden),
			event(cleared, none, 0.5), exitFacts{}, working, liftBan,
		},
		{
			"a request that needs proof gets a control during a pause", in(paused, tooMany),
			rejected(tooMany, 0.5, rules.InsistOnControl), worked, confirming, sendControl,
		},
		{
			"but ends no ban", in(banned, forbidden),
			rejected(forbidden, 0.5, rules.InsistOnControl), worked, banned, noEffect,
		},
		{
			"an exit whose control has shown nothing gets none for each further error",
			in(suspected, unavailable), rejected(unavailable, 16, rules.KeepInUse), worked, suspected, noEffect,
		},
		{
			"a lasting limit gets a control also right after another test", lastingLimit,
			rejected(tooMany, 101, rules.Pause), limited, confirming, sendControl,
		},
		{
			"a declined trial goes on with its streak", onTrial,
			rejected(forbidden, 20, rules.Pause), worked, confirming, sendControl,
		},
		{
			"a trial's cooldown ends that streak", onTrial,
			rejected(forbidden, 600, rules.Pause), worked, paused, beginPause,
		},
		{
			"so does the short cooldown of a ban", in(banned, forbidden),
			rejected(forbidden, 20, rules.Pause), worked, paused, beginPause,
		},
		{
			"a stated end is believed however long it lasts", in(paused, tooManyTill),
			rejected(tooManyTill, 100, rules.Pause), worked, paused, beginPause,
		},
		{
			"a control shows nothing about an exit that is known to be refused",
			shownBefore, event(unexplained, none, 1), worked, paused, beginPause,
		},
		{
			"a vendor's ID waits for a limit", in(confirming, tooMany),
			event(confirmed, tooMany, 20), usedID, paused, beginPause,
		},
		{
			"and for the end of a refusal", in(confirming, forbiddenTill),
			event(confirmed, forbiddenTill, 1), usedID, paused, beginPause,
		},
		{
			"but not for a limit that lasts", in(confirming, tooMany),
			event(confirmed, tooMany, 100), usedID, banned, banExit,
		},
		{
			"a server error never costs an ID", in(confirming, badGateway), event(confirmed, badGateway, 100),
			exitFacts{rotating: true, hasWorked: true}, paused, beginPause,
		},
		{
			"a new ID waits for a limit too", in(confirming, tooMany),
			event(confirmed, tooMany, 1), exitFacts{rotating: true}, paused, beginPause,
		},
		{
			"a new exit is refused while its group is served",
			in(confirming, forbidden), event(confirmed, forbidden, 1),
			exitFacts{groupHasWorked: true, groupServed: true}, paused, beginPause,
		},
		{
			"a new group is told an end", in(confirming, forbiddenTill),
			event(confirmed, forbiddenTill, 1), exitFacts{}, paused, beginPause,
		},
		{
			"a trial meets only a limit", in(confirming, tooMany),
			event(confirmed, tooMany, 1), exitFacts{role: timedTrial}, paused, beginPause,
		},
		{
			"a refusal after the cooldown begins a new streak", in(banned, forbidden),
			rejected(forbidden, 600, rules.Pause), worked, paused, beginPause,
		},
	} {
		if got := c.from.next(c.event, c.facts); got.phase != c.phase || got.effect != c.effect {
			t.Errorf("%s: phase %d with effect %d, want %d with %d", c.name, got.phase, got.effect, c.phase, c.effect)
		}
	}
}

func TestAnExitsRecordFollowsItsEvents(t *testing.T) {
	type record struct {
		phase              phase
		served, servedPage bool
		check              *Check
		episode            *episode
	}

	running, other := &Check{}, &Check{}
	open := &episode{}

	// troubled is an exit that has got a page, and then rejections with a check.
	troubled := func(p phase) record { return record{p, true, true, running, open} }
	healthy := record{phase: working, served: true, servedPage: true}
	others := exitFacts{hasWorked: true, groupHasWorked: true, othersServed: true, lastingAfter: model.BanAfter}
	alone := exitFacts{hasWorked: true, groupHasWorked: true, mayTry: true, lastingAfter: model.BanAfter}
	after := func(e exitEvent, f exitFacts) func(*exit) {
		e.sent, e.now = at(20), at(20)
		return func(x *exit) { x.exitState = x.next(e, f).exitState }
	}

	for _, c := range []struct {
		name   string
		from   record
		change func(*exit)
		want   record
	}{
		{"a static file is no page", record{}, func(x *exit) { x.noteServed(true) }, record{served: true}},
		{"a static file takes no page back", healthy, func(x *exit) { x.noteServed(true) }, healthy},
		{
			"a page counts during a check", record{phase: confirming, check: running},
			func(x *exit) { x.noteServed(false) }, record{confirming, true, true, running, nil},
		},
		{
			"a control begins a check", record{phase: confirming},
			func(x *exit) { x.awaitControl(running, time.Time{}) }, record{phase: confirming, check: running},
		},
		{
			"a URL that works elsewhere begins one", record{phase: suspected},
			after(exitEvent{kind: urlWorksElsewhere, check: running}, others),
			record{phase: confirming, check: running},
		},
		{
			"but replaces none", troubled(confirming),
			after(exitEvent{kind: urlWorksElsewhere, check: other}, others), troubled(confirming),
		},
		{
			"a confirmed silence brings its check", healthy,
			after(exitEvent{kind: confirmed, sign: site.Timeout, check: other}, others),
			record{paused, true, true, other, nil},
		},
		{
			"a confirmed limit keeps its check", troubled(confirming),
			after(exitEvent{kind: confirmed, sign: tooMany}, others), troubled(paused),
		},
		{
			"a control that shows nothing ends the check", troubled(confirming),
			after(exitEvent{kind: unexplained}, others), record{suspected, true, true, nil, open},
		},
		{
			"so does a test that shows nothing", troubled(paused),
			after(exitEvent{kind: unexplained}, others), record{paused, true, true, nil, open},
		},
		{
			"a check takes over the tests", troubled(paused),
			func(x *exit) { x.leaveTestToCheck(other) }, record{paused, true, true, other, open},
		},
		{
			"a request takes them over", troubled(paused),
			func(x *exit) { x.leaveTestToRequest() }, record{paused, true, true, nil, open},
		},
		{
			"another gateway takes them over", troubled(paused),
			func(x *exit) { x.joinSharedPause(SharedPause{}, at(20)) }, record{paused, true, true, nil, open},
		},
		{
			"a served test ends the check and the incident", troubled(paused),
			after(exitEvent{kind: requestServed}, others), healthy,
		},
		{"so does a served control", troubled(confirming), after(exitEvent{kind: cleared}, others), healthy},
		{"so does another cause", troubled(paused), after(exitEvent{kind: exonerated}, others), healthy},
		{
			"a ban takes the pages back", troubled(confirming),
			after(exitEvent{kind: confirmed, sign: forbidden}, others), record{phase: banned, check: running},
		},
		{
			"a trial does not", troubled(confirming), after(exitEvent{kind: confirmed, sign: forbidden}, alone),
			record{banned, true, true, running, nil},
		},
		{
			"a new streak after a ban keeps the record", troubled(banned),
			after(exitEvent{kind: requestRejected, sign: forbidden}, others), troubled(confirming),
		},
		{
			"a scope gets no check", troubled(confirming),
			func(x *exit) { x.exitState = x.copyForScope(at(20)) }, record{suspected, true, true, nil, nil},
		},
		{
			"only the pages are not forgotten", troubled(banned),
			func(x *exit) { x.forget() }, record{untried, true, true, nil, nil},
		},
	} {
		var x exit
		x.exitState = exitState{
			phase: c.from.phase, served: c.from.served, servedPage: c.from.servedPage,
			check: c.from.check, episode: c.from.episode,
		}

		if x.phase > working {
			x.rejectionRun = rejectionRun{since: epoch, last: epoch, sign: forbidden, pauses: len(pauses)}
		}
		c.change(&x)
		if got := (record{x.phase, x.served, x.servedPage, x.check, x.episode}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestPausesGrowAndFollowAStatedEndUntilItHasProvedFalse(t *testing.T) {
	pausesAfter := func(sign site.Sign, retryAfter time.Duration) (all [4]time.Duration, last rejectionRun) {
		x, now := exitState{phase: working}, epoch
		for i := range all {
			x = x.next(exitEvent{
				kind: requestRejected, action: rules.Pause, sign: sign,
				retryAfter: retryAfter, sent: now, now: now,
			}, exitFacts{hasWorked: true}).exitState
			all[i] = x.until.Sub(now)
			now = x.until
		}
		return all, x.rejectionRun
	}

	if got, _ := pausesAfter(tooMany, 0); got != pauses {
		t.Errorf("without an end, the pauses are %v", got)
	}

	got, k := pausesAfter(tooManyTill, 2*time.Second)
	if want := [4]time.Duration{2 * time.Second, 2 * time.Second, 4 * time.Second, model.QuietPause}; got != want ||
		k.statesEnd() {
		t.Errorf("with a false end, the pauses are %v, want %v; still believed: %t", got, want, k.statesEnd())
	}
	if got, _ := pausesAfter(tooManyTill, 1000*time.Hour); got[0] != model.LongestEnd {
		t.Errorf("a far end pauses for %v", got[0])
	}
}

func TestAnExitIsBoughtOnlyIfAnotherAddressWouldHelp(t *testing.T) {
	brief := func(sign site.Sign) rejectionRun { return rejectionRun{since: epoch, sign: sign} }
	lasting := func(sign site.Sign) rejectionRun {
		return rejectionRun{since: epoch, sign: sign, lasting: true, pauses: len(pauses)}
	}
	alone := exitFacts{hasWorked: true, othersServed: true}
	together := exitFacts{hasWorked: true, mayTry: true}
	for _, c := range []struct {
		name         string
		rejectionRun rejectionRun
		facts        exitFacts
		seconds      float64
		want         exitEffect
	}{
		{"a brief 403", brief(forbidden), alone, 5, noEffect},
		{"a lasting 403 while others work", lasting(forbidden), alone, 16, banExit},
		{"a lasting 429 while others work", lasting(tooMany), alone, 91, banExit},
		{"a lasting 503 while others work", lasting(unavailable), alone, 91, banExit},
		{"a lasting 502", lasting(badGateway), alone, 600, noEffect},
		{"a limit that names its end", lasting(tooManyTill), alone, 600, noEffect},
		{
			"ends that have proved false",
			rejectionRun{since: epoch, sign: tooManyTill, lasting: true, endsPassed: falseEnds},
			alone, 600, banExit,
		},
		{
			"ends that were true for another exit",
			rejectionRun{since: epoch, sign: tooManyTill, lasting: true, endsPassed: falseEnds},
			exitFacts{hasWorked: true, othersServed: true, statesTrueEnds: true}, 600, noEffect,
		},
		{"a Site's rule for a limit", lasting(site.Sign{Outcome: site.Limited, Temporary: true}), alone, 600, noEffect},
		{"a challenge", brief(challenge), together, 0, banExit},
		{
			"a 403 that has just banned another exit", brief(forbidden),
			exitFacts{hasWorked: true, bansByAddress: true}, 0, banExit,
		},
		{
			"a 403 that has also ended by itself", brief(forbidden),
			exitFacts{hasWorked: true, bansByAddress: true, endsByItself: true}, 0, noEffect,
		},
		{
			"a brief 429 that has just banned another exit", brief(tooMany),
			exitFacts{hasWorked: true, bansByAddress: true}, 5, noEffect,
		},
		{"all exits together", lasting(forbidden), together, 16, banAsTrial},
		{
			"a 429 while the group was served, but not just now", lasting(tooMany),
			exitFacts{hasWorked: true, mayTry: true, groupServed: true}, 91, noEffect,
		},
		{"all exits together, soon after a trial", lasting(forbidden), exitFacts{hasWorked: true}, 16, noEffect},
		{
			"all exits together, where a trial has not helped", lasting(tooMany),
			exitFacts{hasWorked: true, mayTry: true, ignoresAddress: true}, 91, noEffect,
		},
		{"a site that may be restarting", lasting(site.NoConnection), together, 16, noEffect},
		{"a site that stays unreachable", lasting(site.NoConnection), together, 31, banAsTrial},
		{
			"an exit that has never worked, like its group", lasting(forbidden),
			exitFacts{othersServed: true}, 16, noEffect,
		},
		{
			"an exit that has never worked, unlike its group", lasting(forbidden),
			exitFacts{othersServed: true, groupServed: true}, 16, banExit,
		},
		{
			"a vendor's ID", lasting(forbidden),
			exitFacts{hasWorked: true, othersServed: true, rotating: true}, 16, noEffect,
		},
		{"a newcomer in a blocked group", brief(challenge), exitFacts{role: newcomer}, 0, noEffect},
		{"the failed trial of a blocked group", brief(forbidden), exitFacts{role: buyingTrial}, 0, banAsTrial},
	} {
		if got := purchase(c.rejectionRun, c.facts, at(c.seconds)); got != c.want {
			t.Errorf("%s: effect %d, want %d", c.name, got, c.want)
		}
	}
}

func TestAGroupsCircuitBreakerMovesBetweenItsPhases(t *testing.T) {
	const quarantineLimit = 3
	onTrial := breaker{phase: blocked, interval: time.Minute, onTrial: true}
	for _, c := range []struct {
		name  string
		from  breaker
		event groupEvent
		want  breaker
	}{
		{"one pause", breaker{}, memberPaused, breaker{paused: 1}},
		{
			"several pauses", breaker{paused: 3}, memberPaused,
			breaker{phase: open, paused: 4, since: epoch, until: at(0.25)},
		},
		{
			"tests become rarer", breaker{phase: open, since: at(-8)}, testSent,
			breaker{phase: open, since: at(-8), until: at(4)},
		},
		{
			"tests go on", breaker{phase: open, since: at(-800)}, testSent,
			breaker{phase: open, since: at(-800), until: at(11)},
		},
		{"a test is served", breaker{phase: open, paused: 9}, memberServed, breaker{}},
		{"one exit is quarantined", breaker{}, memberQuarantined, breaker{quarantinedInARow: 1}},
		{
			"several are", breaker{quarantinedInARow: 2}, memberQuarantined,
			breaker{phase: blocked, quarantinedInARow: 3, since: epoch, until: at(60), interval: time.Minute},
		},
		{"a trial begins", breaker{phase: blocked, interval: time.Minute}, trialBegun, onTrial},
		{"it fails", onTrial, trialFailed, breaker{phase: blocked, interval: 2 * time.Minute, until: at(120)}},
		{"it shows nothing", onTrial, trialEnded, breaker{phase: blocked, interval: time.Minute, until: at(5)}},
		{"it is served", onTrial, memberServed, breaker{}},
		{
			"the interval is bounded", breaker{phase: blocked, interval: time.Hour},
			trialFailed, breaker{phase: blocked, interval: time.Hour, until: at(3600)},
		},
		{"an exit is bought as a trial", breaker{}, trialBought, breaker{boughtAt: epoch, nextPurchase: at(600)}},
		{
			"its successor is refused", breaker{boughtAt: at(-90)}, newcomerRefused,
			breaker{interval: time.Minute, nextPurchase: at(60)},
		},
		{"any other new exit is refused", breaker{}, newcomerRefused, breaker{}},
		{
			"the vendor forbids the site", breaker{}, prohibited,
			breaker{phase: blocked, since: epoch, until: at(3600), interval: time.Hour, byVendor: true},
		},
	} {
		if got := c.from.next(c.event, quarantineLimit, epoch); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestWhatAControlRequestShows(t *testing.T) {
	check := func(source model.Source, change func(*Check)) *Check {
		c := newCheck(whyRejected, Exit{}, Origin{}, Control{Path: "/page", Source: source})
		if change != nil {
			change(c)
		}
		return c
	}

	result := func(sign site.Sign, static bool) *ControlResult {
		c := &ControlResult{Sent: epoch}
		c.Sign = sign
		c.Grade = site.Served
		c.Static = static
		return c
	}
	page, image, refused := result(site.Sign{}, false), result(site.Sign{}, true), result(forbidden, false)
	asFetched := func(c *Check) { c.step.Random = false }

	for _, c := range []struct {
		name    string
		check   *Check
		sign    site.Sign
		control *ControlResult
		needed  int
		want    rules.Answer
	}{
		{"a page is served", check(model.Verified, nil), forbidden, page, 1, rules.ExitWorks},
		{"an image is served", check(model.Verified, nil), forbidden, image, 1, rules.NoAnswer},
		{
			"an image that was refused before is served",
			check(model.Verified, func(c *Check) { c.trusted = true }), forbidden, image, 1, rules.ExitWorks,
		},
		{"the front page is served", check(model.FrontPage, nil), forbidden, page, 1, rules.FrontPageWorks},
		{"the front page is not limited", check(model.FrontPage, nil), tooMany, page, 1, rules.NoAnswer},
		{
			"a page that another exit has just fetched",
			check(Fetched, func(c *Check) { c.question = whyServedElsewhere }),
			forbidden, page, 1, rules.NoAnswer,
		},
		{
			"a page is served only without the parameter",
			check(Fetched, asFetched), forbidden, page, 1, rules.MayBeCached,
		},
		{"the proxy fails", check(model.Verified, nil), forbidden, &ControlResult{}, 1, rules.NoAnswer},
		{
			"the control of a refusal fails", check(model.Verified, nil), forbidden,
			result(badGateway, false), 1, rules.NoAnswer,
		},
		{"the front page is refused", check(model.FrontPage, nil), forbidden, refused, 1, rules.FrontPageRefused},
		{"the parameter may be refused", check(Fetched, nil), forbidden, refused, 1, rules.AskAsFetched},
		{"one of two controls is refused", check(model.Verified, nil), forbidden, refused, 2, rules.AskAgain},
		{"a page is refused", check(model.Verified, nil), forbidden, refused, 1, rules.ExitRejected},
		{"a page fails too", check(model.Stated, nil), unavailable, result(unavailable, false), 1, rules.ExitRejected},
	} {
		s := newScene(c.sign)
		s.exit.phase = confirming
		s.exit.episode = &episode{}
		s.exit.rejectionRun.sign = c.sign
		if c.needed > 1 {
			s.learn(bansByAddress, c.sign)
		}
		if got := rules.Control.Decide(s.responseView(s.exit, c.check, c.control)).Then; got != c.want {
			t.Errorf("%s: answer %d, want %d", c.name, got, c.want)
		}
	}
}
