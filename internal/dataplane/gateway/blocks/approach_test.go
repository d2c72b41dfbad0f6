package blocks

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// scene is a site that has served an exit, just before it rejects a request.
type scene struct {
	moment
	exit      *exit
	group     *group
	rejection *Case
}

func newScene(sign site.Sign) scene {
	s := NewTable(anyPage).Open(Key{}, "shop.test", "team", at(-60))
	s.history.first = at(-60)
	x := &exit{Exit: Exit{ID: "a"}, exitState: exitState{phase: working, served: true, servedPage: true}}
	s.exits[x.ID] = x
	return scene{moment{s, at(2)}, x, &group{}, &Case{Rejection: Rejection{Sign: sign, Guesses: 3}}}
}

func TestTheCheapestApproachIsChosenThatIsSafe(t *testing.T) {
	type given []func(scene)
	known := func(f fact) func(scene) { return func(s scene) { s.learn(f, s.rejection.Sign) } }
	in := func(p phase) func(scene) {
		return func(s scene) { s.exit.phase, s.exit.streak = p, streak{sign: s.rejection.Sign} }
	}
	rejectedBefore := func(s scene) {
		s.rejection.Earlier = append(s.rejection.Earlier, Settled(Rejection{Sign: s.rejection.Sign, RetryAfter: s.rejection.RetryAfter}, Judgement{Verdict: Guessed}))
	}
	longEnd := func(s scene) { s.rejection.RetryAfter = time.Minute }
	newID := func(s scene) { *s.exit = exit{Exit: Exit{Disposable: true}} }
	inVain := func(s scene) {
		s.site.badURLs.inVain = map[principalSign]int{s.rejection.principalSign(): urlsToDoubtRetries}
	}
	for _, c := range []struct {
		name  string
		sign  site.Sign
		given given
		want  approach
	}{
		{"a refusal", forbidden, nil, ask},
		{"a refusal that is known as a limit", forbidden, given{known(meansLimit)}, presume},
		{"a challenge, even then", challenge, given{known(meansLimit)}, ask},
		{"a limit", tooMany, nil, presume},
		{"a limit that may be on the login", tooMany, given{func(s scene) { s.rejection.Login = 1 }}, ask},
		{"a limit on a URL that has met it before", tooMany, given{rejectedBefore}, guess},
		{"the last try", tooMany, given{func(s scene) { s.rejection.Guesses = 0 }}, ask},
		{"a subresource", tooMany, given{func(s scene) { s.rejection.BestEffort = true }}, neverAsk},
		{"a first long end", tooManyTill, given{longEnd}, presume},
		{"a second one for the same URL", tooManyTill, given{longEnd, rejectedBefore}, ask},
		{"unless one was just confirmed", tooManyTill, given{longEnd, rejectedBefore, func(s scene) { s.site.history.nextEndTest = at(60) }}, presume},
		{"a server error", badGateway, nil, guess},
		{"a second in a row", badGateway, given{in(suspected)}, ask},
		{"at a host that has never worked", badGateway, given{in(suspected), func(s scene) { s.site.history = history{} }}, guess},
		{"while all exits fail", badGateway, given{func(s scene) { s.group.phase = open }}, presume},
		{"a failed test", unavailable, given{in(paused)}, presume},
		{"with another server error than before", unavailable, given{in(paused), func(s scene) { s.rejection.Sign = badGateway }}, ask},
		{"whose URL may be bad", unavailable, given{in(paused), known(meansBadURL)}, ask},
		{"a sign that only bad URLs have had", tooMany, given{known(meansBadURL), inVain}, guess},
		{"its second try", tooMany, given{known(meansBadURL), inVain, rejectedBefore}, ask},
		{"a limited new ID", tooMany, given{newID}, presume},
		{"the third for one URL", tooMany, given{newID, rejectedBefore, rejectedBefore}, ask},
	} {
		s := newScene(c.sign)
		for _, change := range c.given {
			change(s)
		}
		if got := (judge{s.moment}).approachFor(s.rejection, s.exit, s.group); got != c.want {
			t.Errorf("%s: the approach is %d, want %d", c.name, got, c.want)
		}
	}
}

func TestSilenceDoesNotCountFromBeforeTheLastResponse(t *testing.T) {
	s := newScene(site.Timeout)
	e := Exit{ID: "a", Replaceable: true}
	s.exit.meter.warnedAt = at(40)
	q := newCheck(whySilent, e, Origin{}, frontPage)
	q.silentSince = epoch
	s.site.groups[""] = &group{served: at(70)}
	s.site.Observe(ControlResult{Check: q, Exit: e, Summary: site.Summary{Sign: site.Timeout}, Sent: at(10)}, at(80))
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
		if got := s.Standing(tested, at(1)).Access; got != c.want {
			t.Errorf("with %d of %d exits paused, the access is %d, want %d", len(c.paused), c.groupSize, got, c.want)
		}
	}
}
