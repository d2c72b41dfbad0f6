package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

func TestBriefEffort_TriesAFewExitsWithoutAPause(t *testing.T) {
	full := deadHost.with(func(e *played) { e.MadeRoom = true })
	checkStories(t, map[string]story{
		"a frozen proxy or a silent host gets one try": {
			page, 4, []played{brief(fault(transport.TimedOut, transport.Connected))},
			"fail upstream_timeout (suspected)",
		},
		"an expired certificate gets two": {
			page, 4, times(2, brief(untrusted)),
			"first page, retry if free (certificate), fail tls_certificate_error (certificate)",
		},
		"a challenge is no sign of a busy host": {
			page, 4, []played{brief(challenged)}, "retry if free",
		},
		"a higher tier gets its tries although other URLs have failed": {
			page, 4, times(3, brief(blocked).inTier1().with(func(e *played) { e.HostRejections = 3 })),
			"first page, retry if free, retry if free, retry if free",
		},
		"robots.txt gets only one try there": {
			robots, 4, append(times(4, brief(challenged).dearer()), brief(challenged).inTier1()),
			"... retry higher if free, relay",
		},
		"a POST gets the first refusal": {
			order, 4, []played{brief(blocked)}, "relay",
		},
		"a client that has left gets no further try": {
			page, 4, []played{brief(deadHost).left()}, "fail destination_unavailable (unclear)",
		},
		"nor does a connection that has taken long": {
			page, 4, []played{brief(deadHost).after(26 * time.Second)}, "fail destination_unavailable (unclear)",
		},
		"a proxy that may have been full gets one more connection": {
			page, 4, times(2, brief(full)), "retry in 250ms if free (unclear), first page, retry if free (unclear)",
		},
		"but not for a host that was given up": {
			page, 4, []played{single(full)}, "fail destination_unavailable (unclear)",
		},
		"a session tries its own exit twice": {
			boundBy(page, Session), 4, times(2, brief(challenged)), "retry if free, relay",
		},
		"a new session goes on through better exits": {
			boundBy(page, Session), 4, times(3, brief(challenged.movable())),
			"retry if free, retry if free, retry if free",
		},
		"a session's tunnel test is not cut short": {
			boundBy(page, Session), 4, times(4, brief(unreachable)),
			"... retry testing if free (unclear), retry testing if free (unclear)",
		},
	})
}

func TestBriefEffort_GivesUpAHostOnlyIfItEndsWithoutAPage(t *testing.T) {
	const keeps, forOwnExit, forAll = "keeps the host", "gives it up for one exit", "gives it up for all exits"
	session, undecided := boundBy(page, Session), judged(blocks.Undecided)
	for name, s := range map[string]story{
		"every exit is refused":                 {page, 4, times(4, brief(blocked)), forAll},
		"the list has no further exit":          {page, 4, []played{brief(blocked), noExit}, forAll},
		"the host is dead":                      {page, 4, times(3, brief(deadHost)), forAll},
		"a session has tried only its own exit": {session, 4, times(2, brief(blocked)), forOwnExit},
		"so has a POST":                         {order, 4, []played{brief(blocked)}, forOwnExit},
		"a new session has asked for a verdict": {
			session, 4, []played{brief(newSession(blocked)), brief(undecided)}, forOwnExit,
		},
		"a session has had the full effort": {session, 4, []played{blocked, undecided}, keeps},
		"the request has tries left":        {page, 4, []played{brief(blocked)}, keeps},
		"the second exit gets the page":     {page, 4, []played{brief(blocked), normal}, keeps},
		"only the proxies are dead":         {page, 4, times(3, brief(dead)), keeps},
	} {
		turns, got := playTurns(s.request, s.maxTries, s.events), keeps
		if last := turns[len(turns)-1]; last.state.endsBriefEffort(&last.event, last.action.Step) {
			got = map[breadth.Reach]string{breadth.OwnExit: forOwnExit, breadth.AnyExit: forAll}[last.state.reach()]
		}
		if got != s.want {
			t.Errorf("%s: the request %s, want that it %s", name, got, s.want)
		}
	}
}

func TestBriefEffort_AsksWhetherTheProxyIsFullOnlyWithItsLastConnection(t *testing.T) {
	turns := playTurns(page, 4, times(briefConnections-1, brief(deadHost)))
	second, last := turns[0].state, turns[len(turns)-1].state
	if got := second.persistence(breadth.Brief); got != transport.RepeatNone {
		t.Errorf("the second connection has the persistence %v, want none", got)
	}
	if got := last.persistence(breadth.Brief); got != transport.RepeatForRoom {
		t.Errorf("the last connection has the persistence %v, want it to make room", got)
	}
	if got := last.persistence(breadth.Single); got != transport.RepeatNone {
		t.Errorf("a host that was given up meanwhile has the persistence %v, want none", got)
	}
}

func TestExploring_LooksForOneOfTheFewAddressesThatASiteAccepts(t *testing.T) {
	session := boundBy(page, Session)
	doubtful := forbidden.explorable().with(func(e *played) { e.ExitNotCleared = true })
	checkStories(t, map[string]story{
		"after a refusal whose control is unproven": {
			page, 2, times(2, blocked, doubtful), "verdict, retry if free, verdict, retry if free",
		},
		"but not for a file that is probably missing": {
			page, 2, times(2, blocked, doubtful.with(func(e *played) { e.NoSearch = true })), "... verdict, replay",
		},
		"nor for a URL that is known to be forbidden": {
			page, 2, times(2, blocked, forbidden.explorable()), "... verdict, replay",
		},
		"nor in the tier that a forbidden URL has moved up to": {
			page, 2, []played{blocked, forbidden.dearer(), blocked, untried.inTier1()},
			"verdict, retry higher if free, verdict, replay",
		},
		"it does search the higher tier of a site that has never worked": {
			page, 2, []played{blocked, unknown.dearer(), blocked, untried.inTier1()}, "... verdict, retry if free",
		},
		"and of one that has blocked the lower group": {
			page, 2, []played{blocked, reached(unknown).dearer().unpromising(), blocked, untried.inTier1()},
			"... verdict, retry if free",
		},
		"a higher tier gets the page sooner": {
			page, 2, []played{blocked, untried.dearer()}, "verdict, retry in 250ms higher",
		},
		"a login keeps its exit": {
			boundBy(page, Login), 2, times(2, blocked, untried), "... verdict, replay",
		},
		"the search ends with the wait": {
			page, 2, []played{blocked, untried.after(time.Minute)}, "verdict, replay",
		},
		"a new session searches too": {
			session, 2, times(briefTries+1, blocked, chance.movable()), "... verdict, retry if free",
		},
		"but only briefly in a broad crawl": {
			session, 2, times(briefTries+1, blocked, brief(chance.movable())),
			"... verdict, retry if free, verdict, retry in 250ms",
		},
		"and never for a forbidden URL": {
			session, 2, times(2, blocked, doubtful.movable()), "... verdict, replay",
		},
	})
}

func TestExploring_FollowsAFirewallThatTurnsConnectionsAway(t *testing.T) {
	checkStories(t, map[string]story{
		"with a reset": {
			page, 2, times(2, reset.signed().explorable()), "retry if free (unclear), retry if free (unclear)",
		},
		"with a refused connection": {
			page, 2, times(2, deadHost.explorable()), "retry if free (unclear), retry if free (unclear)",
		},
		"silence takes too long": {
			page, 2, times(2, silence.signed().explorable()), "... last resort (unclear)",
		},
		"a body that breaks off has got past the firewall": {
			page, 2, times(2, brokenOff.explorable()), "... last resort (unclear)",
		},
		"a POST that the site may have is not sent again": {
			order, 2, []played{reset.signed().explorable()}, "fail connection_terminated (unclear)",
		},
		"the client has left": {
			page, 2, []played{deadHost.explorable().left()}, "fail destination_unavailable (unclear)",
		},
	})
}
