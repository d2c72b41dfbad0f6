package blocks

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// scene is a site that has served an exit, just before it rejects a request.
type scene struct {
	moment
	exit      *exit
	group     *group
	rejection *RejectedTry
}

func newScene(sign site.Sign) scene {
	s := NewTable(anyPage).Open(Key{}, "shop.test", "team", at(-60))
	s.history.first = at(-60)
	x := &exit{ID: "a", phase: working, served: true, servedPage: true}
	s.exits[x.ID] = x
	s.groups[""] = &group{}
	r := Rejection{Exit: x.Exit, Sign: sign, Guesses: 3}
	return scene{moment{s, at(2)}, x, s.groups[""], &RejectedTry{Rejection: r}}
}

func TestTheCheapestActionIsChosenThatIsSafe(t *testing.T) {
	type given []func(scene)
	known := func(f fact) func(scene) { return func(s scene) { s.learn(f, s.rejection.Sign) } }
	in := func(p phase) func(scene) {
		return func(s scene) { s.exit.phase, s.exit.rejectionRun = p, rejectionRun{sign: s.rejection.Sign} }
	}
	rejectedBefore := func(s scene) {
		s.rejection.Earlier = append(s.rejection.Earlier, Settled(Rejection{
			Sign: s.rejection.Sign, RetryAfter: s.rejection.RetryAfter,
		}, Diagnosis{Verdict: ProbablyOccasional}))
	}

	longEnd := func(s scene) { s.rejection.RetryAfter = time.Minute }
	newID := func(s scene) { *s.exit = exit{Rotating: true} }
	inVain := func(s scene) {
		for _, path := range []string{"/a", "/b", "/c"} {
			s.site.urls.GaveUp(urls.Request{Path: path}, s.rejection.Sign, true)
		}
	}

	metPausedExit := func(s scene) {
		earlier := Settled(Rejection{Sign: s.rejection.Sign}, Diagnosis{Verdict: Paused})
		s.rejection.Earlier = append(s.rejection.Earlier, earlier)
	}

	blamedBefore := func(s scene) {
		earlier := Settled(Rejection{Sign: s.rejection.Sign}, Diagnosis{Verdict: Occasional})
		earlier.BlamesRequest = true
		s.rejection.Earlier = append(s.rejection.Earlier, earlier)
	}

	strayError := func(s scene) {
		s.rejection.Earlier = append(s.rejection.Earlier,
			Settled(Rejection{Sign: badGateway}, Diagnosis{Verdict: ProbablyOccasional}))
	}

	lastTry := func(s scene) { s.rejection.Guesses = 0 }
	oneTry := func(s scene) { s.rejection.Origin.NoControls = true }
	withLogin := func(s scene) { s.rejection.Login = 1 }
	needsProof := func(s scene) { s.rejection.NeedsProof = true }
	shortEnd := func(s scene) { s.rejection.RetryAfter = time.Second }
	endConfirmed := func(s scene) { s.site.history.nextEndTest = at(60) }
	deadHost := func(s scene) { s.site.history = history{} }
	allFail := func(s scene) { s.group.phase = open }
	neverServed := func(s scene) { s.exit.served = false }
	vendorsID := func(s scene) { s.exit.Rotating = true }
	proven := func(s scene) { s.exit.episode = &episode{proven: 1} }
	pausedLong := func(s scene) {
		in(paused)(s)
		s.exit.rejectionRun.pauses = len(pauses)
	}

	testedBefore := func(s scene) {
		metPausedExit(s)
		proven(s)
		s.rejection.Earlier[0].episode = s.exit.episode
	}

	maintenance := site.Sign{Outcome: site.Failed, Name: "503", HasRetryAfter: true}
	quotaUsedUp := site.Sign{Outcome: site.Limited, Name: "403", Temporary: true}
	for _, c := range []struct {
		name  string
		sign  site.Sign
		given given
		want  rules.Action
	}{
		{"a refusal", forbidden, nil, rules.SendControl},
		{"a refusal that is known as a limit", forbidden, given{known(meansLimit)}, rules.Pause},
		{"a challenge, even then", challenge, given{known(meansLimit)}, rules.SendControl},
		{"a limit", tooMany, nil, rules.Pause},
		{"a limit that may be on the login", tooMany, given{withLogin}, rules.SendControl},
		{"a limit on a URL that has met it before", tooMany, given{rejectedBefore}, rules.KeepInUse},
		{"the last try", tooMany, given{lastTry}, rules.SendControl},
		{"a subresource", tooMany, given{func(s scene) { s.rejection.BestEffort = true }}, rules.PauseWithoutControl},
		{"a first long end", tooManyTill, given{longEnd}, rules.Pause},
		{"a second one for the same URL", tooManyTill, given{longEnd, rejectedBefore}, rules.SendControl},
		{"unless one was just confirmed", tooManyTill, given{longEnd, rejectedBefore, endConfirmed}, rules.Pause},
		{"a server error", badGateway, nil, rules.KeepInUse},
		{"a second in a row", badGateway, given{in(suspected)}, rules.SendControl},
		{"at a host that has never worked", badGateway, given{in(suspected), deadHost}, rules.KeepInUse},
		{"while all exits fail", badGateway, given{allFail}, rules.Pause},
		{"a failed test", unavailable, given{in(paused)}, rules.Pause},
		{
			"with another server error than before", unavailable,
			given{in(paused), func(s scene) { s.rejection.Sign = badGateway }}, rules.SendControl,
		},
		{"whose URL may be bad", unavailable, given{in(paused), known(meansBadURL)}, rules.SendControl},
		{"a sign that only bad URLs have had", tooMany, given{known(meansBadURL), inVain}, rules.KeepInUse},
		{"its second try", tooMany, given{known(meansBadURL), inVain, rejectedBefore}, rules.SendControl},
		{"a limited new ID", tooMany, given{newID}, rules.Pause},
		{"the third for one URL", tooMany, given{newID, rejectedBefore, rejectedBefore}, rules.SendControl},
		{"a new ID for a URL that a control has blamed", tooMany, given{newID, blamedBefore}, rules.SendControl},
		{
			"a URL meets the limit of three IDs that have worked", tooMany,
			given{vendorsID, metPausedExit, metPausedExit}, rules.Pause,
		},
		{
			"a URL meets the third unusable entry of a list", tooMany,
			given{neverServed, rejectedBefore, rejectedBefore}, rules.Pause,
		},

		// A mistake would cost an exit.
		{"a reset at a site without a firewall", site.Reset, nil, rules.KeepInUse},
		{
			"a reset at a site whose firewall has just banned an exit", site.Reset,
			given{known(bansByAddress)}, rules.SendControl,
		},
		{"a 429 must last, even after a ban with that status", tooMany, given{known(bansByAddress)}, rules.Pause},
		{
			"a refused ID is dropped, even while all are refused", forbidden,
			given{vendorsID, allFail}, rules.SendControl,
		},
		{"a refused member of a pool is only paused then", forbidden, given{allFail}, rules.Pause},
		{"the trial of a blocked group", tooMany, given{func(s scene) { s.exit.role = timedTrial }}, rules.SendControl},

		// One URL must not pause every exit that works.
		{"a URL gets a known limit's 403 again", forbidden, given{known(meansLimit), rejectedBefore}, rules.KeepInUse},
		{"a URL gets 502 again", badGateway, given{in(suspected), rejectedBefore}, rules.KeepInUse},
		{"a URL gets a 403 again, which waiting does not end", forbidden, given{rejectedBefore}, rules.SendControl},
		{"a 403 that only forbidden URLs have had", forbidden, given{known(meansBadURL), inVain}, rules.SendControl},
		{
			"the 429 of bad URLs hits one exit twice in a row", tooMany,
			given{known(meansBadURL), inVain, in(suspected)}, rules.Pause,
		},

		// A stated end pauses each exit that the request tries.
		{"a URL that a control has blamed states an end again", tooManyTill, given{blamedBefore}, rules.SendControl},
		{"the same under a known limit", tooManyTill, given{known(meansLimit), blamedBefore}, rules.Pause},
		{
			"a URL is told to wait by its fourth exit", tooManyTill,
			given{metPausedExit, metPausedExit, metPausedExit}, rules.SendControl,
		},
		{"a long end is followed by a short one", tooManyTill, given{longEnd, rejectedBefore, shortEnd}, rules.Pause},
		{
			"a cache puts the same long end on each 503", maintenance,
			given{longEnd, rejectedBefore, endConfirmed}, rules.SendControl,
		},
		{"a confirmed end does not explain a bare 429", tooMany, given{lastTry, endConfirmed}, rules.SendControl},
		{"nor the quota of a login", tooManyTill, given{longEnd, withLogin, endConfirmed}, rules.SendControl},
		{"a Site that allows one try is told an end", tooManyTill, given{oneTry}, rules.PauseWithoutControl},
		{"the same Site is refused", forbidden, given{oneTry}, rules.SendControl},

		// The limit may be on the login.
		{"a login meets the known limit of the exits", tooMany, given{withLogin, known(meansLimit)}, rules.Pause},
		{"a login gets one 503", unavailable, given{withLogin}, rules.KeepInUse},
		{"a login gets many", unavailable, given{withLogin, known(meansChance)}, rules.SendControl},
		{
			"but through an exit that has never worked", unavailable,
			given{withLogin, known(meansChance), neverServed}, rules.KeepInUse,
		},

		// The host has never served a page.
		{"a dead host times out", site.Timeout, given{deadHost}, rules.KeepInUse},
		{"a crawl begins during announced maintenance", maintenance, given{deadHost, in(suspected)}, rules.SendControl},

		// The request has tested a paused exit.
		{
			"a request that is repeated only if the exit is the cause", tooMany,
			given{in(paused), needsProof}, rules.InsistOnControl,
		},
		{"the same after a control has shown that", tooMany, given{in(paused), needsProof, proven}, rules.Pause},
		{
			"a used-up quota turns into a bare 403", quotaUsedUp,
			given{in(paused), func(s scene) { s.rejection.Sign = forbidden }}, rules.SendControl,
		},
		{"a URL is told an end for the second time", tooManyTill, given{in(paused), rejectedBefore}, rules.Pause},
		{"for the third time", tooManyTill, given{in(paused), rejectedBefore, rejectedBefore}, rules.SendControl},
		{"for the first time, after stray errors", tooManyTill, given{in(paused), strayError, strayError}, rules.Pause},
		{
			"a bad URL cannot explain an exit that has never worked", unavailable,
			given{in(paused), known(meansBadURL), neverServed}, rules.Pause,
		},
		{"a session tests its exit again after a short pause", tooMany, given{in(paused), testedBefore}, rules.Pause},
		{"after a long one", tooMany, given{pausedLong, testedBefore}, rules.SendControl},
		{"but the exit has never worked", tooMany, given{pausedLong, testedBefore, neverServed}, rules.Pause},
		{"a request comes from another paused exit", tooMany, given{pausedLong, proven, metPausedExit}, rules.Pause},
	} {
		s := newScene(c.sign)
		for _, change := range c.given {
			change(s)
		}
		if got := rules.Plan.Decide(s.rejectionView(s.rejection)); got.Then != c.want {
			t.Errorf("%s: %s gives the action %d, want %d", c.name, got.Rule, got.Then, c.want)
		}
	}
}

func TestSilenceDoesNotCountFromBeforeTheLastResponse(t *testing.T) {
	s := newScene(site.Timeout)
	e := Exit{ID: "a", Replaceable: true}
	s.exit.meter.warnedAt = at(40)
	check := newCheck(whySilent, e, Origin{}, controls.FrontPage())
	check.silentSince = epoch
	s.site.groups[""] = &group{served: at(70)}
	s.site.Observe(ControlResult{Check: check, Exit: e, Sign: site.Timeout, Sent: at(10)}, at(80))
	if s.exit.phase != paused {
		t.Errorf("the exit is in phase %d, want a pause", s.exit.phase)
	}
}

func anyPage(_, _, _ string) bool { return true }

func TestRequestsWaitForTheFirstTestOfAnExitOnlyIfMostOfItsGroupIsPaused(t *testing.T) {
	for _, c := range []struct {
		paused    []string
		groupSize int
		want      Access
	}{
		{[]string{"a"}, 1, Open},
		{[]string{"a", "b"}, 4, Open},
		{[]string{"a", "b", "c"}, 4, AwaitsTest},
		{[]string{"a", "b", "c"}, 20, Open},
	} {
		s := newScene(tooMany).site
		for _, id := range c.paused {
			request := Request{Exit: Exit{ID: id, GroupSize: c.groupSize}, Sent: epoch}
			s.Judge(Rejection{Request: request, Sign: tooMany, Guesses: 3}, epoch)
		}

		tested := Exit{ID: "a", GroupSize: c.groupSize}
		s.Observe(Sending{Exit: tested}, at(1))
		if got := s.Availability(tested, at(1)).Access; got != c.want {
			t.Errorf("with %d of %d exits paused, the access is %d, want %d", len(c.paused), c.groupSize, got, c.want)
		}
	}
}
