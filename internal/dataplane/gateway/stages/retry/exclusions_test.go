package retry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

// script plays the tries of one request through named exits, as the loop does, and describes what
// each further try needs.
type script struct {
	state State
	names map[*exits.Try]string
	// current describes the last try.
	current Event
	last    Action
}

// step is one try, or one event without a try.
type step func(*script)

func newScript(r Request) *script {
	r.Deadline = start.Add(time.Minute)
	r.DialTimeout = dialTimeout
	r.MaxTries = cmp.Or(r.MaxTries, 4)
	return &script{state: NewState(r), names: map[*exits.Try]string{}}
}

// through begins a try. The digit at the end of the exit's name is its tier, and a name that begins
// with "id" is an exit of a vendor.
func (s *script) through(exit string) Event {
	s.state.attempt(start)
	s.current = Event{
		Now: start, Try: new(exits.Try),
		Tier: policy.Tier(exit[len(exit)-1] - '0'), Rotating: strings.HasPrefix(exit, "id"),
	}
	s.names[s.current.Try] = exit
	return s.current
}

func (s *script) decide(e Event, changes []func(*Event)) {
	for _, change := range changes {
		change(&e)
	}
	s.state, s.last = Decide(s.state, e)
}

func fails(exit string, f transport.Fault, changes ...func(*Event)) step {
	return func(s *script) {
		e := s.through(exit)
		e.Kind, e.Fault = Failed, f
		s.decide(e, changes)
	}
}

// keepsFailing fails for as long as the request repeats its connection through the exit.
func keepsFailing(exit string, f transport.Fault) step {
	return func(s *script) {
		for range maxRepeats + 1 {
			fails(exit, f)(s)
		}
	}
}

func opens(exit string) step {
	return func(s *script) {
		e := s.through(exit)
		e.Kind = Opened
		s.decide(e, nil)
	}
}

// rejects is a refusal that gets that verdict, if one is asked for. fits says whether the response
// fits in memory.
func rejects(exit string, fits bool, verdict blocks.Verdict, changes ...func(*Event)) step {
	return func(s *script) {
		e := s.through(exit)
		e.Kind, e.Sign = Rejected, site.Sign{Outcome: site.Refused}
		s.decide(e, changes)
		if s.last.Step == Relay {
			return
		}

		s.state.withheld(fits)
		if s.last.Step == AwaitVerdict {
			e = s.current
			e.Kind, e.Verdict = Judged, verdict
			s.decide(e, changes)
		}
	}
}

func refuses(exit string, verdict blocks.Verdict, changes ...func(*Event)) step {
	return rejects(exit, true, verdict, changes...)
}

func happens(e Event) step {
	e.Now = start
	return func(s *script) { s.decide(e, nil) }
}

func findsNone(advice exits.Advice, tier policy.Tier) step {
	return happens(Event{Kind: NoExit, Refusal: failure.NothingFree, Advice: advice, Tier: tier})
}

func (s *script) describe(need *exits.Need) string {
	var parts []string
	add := func(applies bool, format string, values ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, values...))
		}
	}
	list := func(name string, all ...*exits.Try) {
		for _, t := range all {
			add(t != nil, "%s %s", name, s.names[t])
		}
	}

	lapses := map[exits.Lapse]string{
		exits.SiteWorks: " until the site works", exits.ExitIsServed: " until it is served",
	}
	for _, f := range need.Exclusions.Failed {
		add(true, "not %s%s", s.names[f.Try], lapses[f.Until])
	}
	list("passed", need.Exclusions.Passed...)
	list("passed ID", need.Exclusions.PassedIDs...)
	list("unproven", need.Exclusions.Unproven...)
	add(need.TunnelTest, "testing")
	add(need.Tiers.Floor > 0, "from tier %d", need.Tiers.Floor)
	for tier := range policy.TopTier {
		add(need.Tiers.Dearer == policy.Above(tier), "up to tier %d", tier)
	}

	add(need.LastResort, "last resort")
	add(need.Wait == exits.NoWait, "if free")
	return strings.Join(parts, ", ")
}

type needCase struct {
	request Request
	steps   []step
	// want describes the Need after the last step, or names the step with which the request has ended.
	want string
}

func checkNeeds(t *testing.T, cases map[string]needCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := newScript(c.request)
			for _, play := range c.steps {
				play(s)
			}

			got := s.describe(new(s.state.need))
			if len(c.steps) > 0 && s.last.Step <= Replay {
				got = stepNames[s.last.Step]
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

var (
	aTunnel        = Request{}
	aPage          = Request{Inspected: true, Repeat: Always}
	aSessionTunnel = Request{Binding: Session}
	aSessionPage   = Request{Inspected: true, Repeat: Always, Binding: Session}

	deadProxy = transport.Fault{Cause: transport.Closed, Progress: transport.Dialing}
	noRoute   = transport.Fault{Cause: transport.TunnelRefused, Progress: transport.Connected, Status: 502}
)

func withDearer(e *Event)   { e.HasDearer = true }
func atKnownSite(e *Event)  { e.SiteHasWorked, e.GroupHasWorked = true, true }
func inBroadCrawl(e *Event) { e.Effort = breadth.Brief }
func unproven(e *Event)     { e.ExitNotCleared = true }
func ofNewSession(e *Event) { e.SessionIsNew, e.SessionHasBetterExit = true, true }

func TestNeed_ExcludesTheExitsThatHaveNotHelped(t *testing.T) {
	basis := func(b rules.Basis) func(*Event) { return func(e *Event) { e.Basis = b } }
	checkNeeds(t, map[string]needCase{
		"a dead proxy":                         {aTunnel, []step{fails("a0", deadProxy)}, "not a0, if free"},
		"a dead vendor":                        {aTunnel, []step{fails("id0", deadProxy)}, "not id0, if free"},
		"not a vendor whose single exit fails": {aTunnel, []step{fails("id0", noRoute)}, "if free"},
		"a failure at a new site lapses": {
			aPage, []step{fails("a0", noRoute)}, "not a0 until the site works, if free",
		},
		"the only proxy is readmitted": {
			aTunnel, []step{fails("a0", noRoute), findsNone(exits.NoAdvice, 0)}, "if free",
		},
		"a rejection readmits the failed proxies": {
			aPage, []step{fails("a0", deadProxy), refuses("b0", blocks.ExitRefused)}, "",
		},
		"a forbidden URL passes its proxy": {
			aPage, []step{refuses("a0", blocks.Forbidden)}, "passed a0, if free",
		},
		"or only its ID": {
			aPage, []step{refuses("id0", blocks.Forbidden)}, "passed ID id0, if free",
		},
		"chance passes no proxy": {aPage, []step{refuses("a0", blocks.Occasional)}, ""},
		"a list's only entry may rotate": {
			aPage, []step{refuses("a0", blocks.Unknown, func(e *Event) { e.MayRotate = true })}, "if free",
		},
		"a pause readmits the passed proxies": {
			aPage, []step{refuses("a0", blocks.Unknown, unproven), refuses("b0", blocks.Paused)}, "unproven a0",
		},
		"but a limit on connections does not": {
			aPage,
			[]step{refuses("a0", blocks.Unknown), refuses("b0", blocks.Paused, basis(rules.ConcurrentPage))},
			"passed a0",
		},
		"an earlier exit turns out to be at fault": {
			aPage,
			[]step{refuses("a0", blocks.Unknown, unproven), refuses("b0", blocks.Paused, basis(rules.EarlierExit))},
			"",
		},
		"or does so while the request finds none": {
			aPage, []step{refuses("a0", blocks.Unknown, unproven), findsNone(exits.WaitAfterAll, 0)},
			"unproven a0",
		},
		"that wait is for one try": {
			aPage,
			[]step{refuses("a0", blocks.Unknown), findsNone(exits.WaitAfterAll, 0), refuses("b0", blocks.Unknown)},
			"passed b0, if free",
		},
		"a brief effort passes without a verdict": {
			aPage, []step{refuses("a0", blocks.Undecided, inBroadCrawl)},
			"passed a0, if free",
		},
	})
}

func TestNeed_RemembersWhatEachKindOfFailureSaysAboutItsExit(t *testing.T) {
	lacksControl := func(e *Event) { e.LacksControl = true }
	full := func(e *Event) { e.MadeRoom = true }
	checkNeeds(t, map[string]needCase{
		"a vendor without a route is left as a whole": {
			aTunnel, []step{fails("id0", unroutable.Fault)}, "not id0",
		},
		"a failure at a site that works does not lapse": {
			aPage, []step{fails("a0", forbiddenHost.Fault, atKnownSite)}, "not a0, if free",
		},
		"a presumed limit readmits the passed proxies": {
			aPage, []step{refuses("a0", blocks.Unknown), refuses("b0", blocks.PausedOnSuspicion)}, "",
		},
		"an exit without a control stays a candidate": {
			aPage, []step{refuses("a0", blocks.Unknown, lacksControl)}, "unproven a0, if free",
		},
		"unless the URL is known to be forbidden": {
			aPage, []step{refuses("a0", blocks.Forbidden, lacksControl)}, "passed a0, if free",
		},
		"a page waits for a paused exit": {aPage, []step{refuses("a0", blocks.Paused, atKnownSite)}, ""},
		"a proxy that may have been full is not passed": {
			aPage, []step{refuses("a0", blocks.Undecided, inBroadCrawl, full)}, "if free",
		},
		"a session in a broad crawl keeps its exit": {
			aSessionPage, []step{refuses("a0", blocks.Undecided, inBroadCrawl)}, "if free",
		},
		"even a new one, after a server error": {
			aSessionPage, []step{refuses("a0", blocks.Undecided, inBroadCrawl, ofNewSession, func(e *Event) {
				e.Sign = serverError.Sign
			})}, "if free",
		},
	})
}

func TestNeed_MovesASessionOnlyWhenThatCanHelp(t *testing.T) {
	checkNeeds(t, map[string]needCase{
		"one refusal excludes nothing": {aSessionTunnel, []step{fails("a0", noRoute)}, ""},
		"a dead proxy is left": {
			aSessionTunnel, []step{keepsFailing("a0", deadProxy)}, "not a0, if free",
		},
		"an unreachable site is tested elsewhere": {
			aSessionTunnel, []step{keepsFailing("a0", noRoute)}, "not a0, testing, if free",
		},
		"a failed test does not change what is left": {
			aSessionTunnel, []step{keepsFailing("a0", noRoute), fails("b0", deadProxy)},
			"not a0, not b0, testing, if free",
		},
		"a passed test ends the testing": {
			aSessionTunnel, []step{keepsFailing("a0", noRoute), opens("b0")},
			"not a0, if free",
		},
		"a session stays for a forbidden URL": {
			aSessionPage, []step{refuses("a0", blocks.Forbidden, ofNewSession)}, "",
		},
		"and for an unknown cause": {aSessionPage, []step{refuses("a0", blocks.Unknown)}, ""},
		"a new session leaves for an unknown cause": {
			aSessionPage, []step{refuses("a0", blocks.Unknown, ofNewSession)},
			"not a0 until it is served, if free",
		},
		"and does not return after the next": {
			aSessionPage,
			[]step{refuses("a0", blocks.Occasional, ofNewSession), refuses("b0", blocks.ExitRefused, ofNewSession)},
			"not a0 until it is served",
		},
		"it leaves a pause if others are served": {
			aSessionPage, []step{refuses("a0", blocks.Paused, ofNewSession, atKnownSite)},
			"not a0 until it is served",
		},
		"and otherwise waits": {
			aSessionPage, []step{refuses("a0", blocks.Paused, ofNewSession)}, "",
		},
	})
}

func TestNeed_MovesBetweenTiers(t *testing.T) {
	blockedGroup := func(e *Event) { e.Unpromising, e.SessionIsNew, e.SessionHasDearerExit = true, true, true }
	fourRefusals := slices.Repeat([]step{refuses("a0", blocks.Unknown, blockedGroup)}, 4)
	twoFailures := []step{fails("a0", deadProxy, withDearer), fails("b0", deadProxy, withDearer)}
	checkNeeds(t, map[string]needCase{
		"two failures move up": {aTunnel, twoFailures, "not a0, not b0, from tier 1, if free"},
		"unless there is no higher tier": {
			aTunnel, []step{fails("a0", deadProxy), fails("b0", deadProxy)}, "not a0, not b0, if free",
		},
		"a long queue moves up": {aPage, []step{findsNone(exits.HigherTier, 1)}, "from tier 2"},
		"a limit on the login moves down": {
			aPage,
			[]step{findsNone(exits.HigherTier, 0), refuses("a1", blocks.Paused, func(e *Event) { e.OnLogin = true })},
			"",
		},
		"a tunnel test moves up alone": {
			aSessionTunnel,
			[]step{keepsFailing("a0", noRoute), fails("b0", deadProxy, withDearer), opens("c1")},
			"not a0, not b0, if free",
		},
		"and stays there while it lasts": {
			aSessionTunnel, []step{keepsFailing("a0", noRoute), fails("b0", deadProxy, withDearer)},
			"not a0, not b0, testing, from tier 1, if free",
		},
		"a new session tries a higher tier": {aSessionPage, fourRefusals, "from tier 1, if free"},
		"and returns for good": {
			aSessionPage, with(fourRefusals, refuses("b1", blocks.Unknown)), "up to tier 0, if free",
		},
	})
}

func TestNeed_HasOneLastResort(t *testing.T) {
	tooLarge := []step{
		findsNone(exits.HigherTier, 0), rejects("a1", false, blocks.Unknown, unproven),
		findsNone(exits.NoAdvice, 0),
	}

	finalLink := func(e *Event) { e.MayReturn, e.Final = true, true }
	twoStated := Request{Inspected: true, Repeat: Always, MaxTries: 2, StatesMaxTries: true}
	unexplained := func(e *Event) { e.Unexplained = 1 }
	checkNeeds(t, map[string]needCase{
		"a response that fits needs none": {
			aPage, []step{refuses("a0", blocks.Unknown), findsNone(exits.NoAdvice, 0)}, "replay",
		},
		"a larger response readmits all exits": {aPage, tooLarge, "unproven a1, last resort, if free"},
		"also for a link that may be tied to an exit": {
			aPage, []step{findsNone(exits.HigherTier, 0), rejects("a1", false, blocks.Forbidden, finalLink)},
			"last resort, if free",
		},
		"the client gets the response to that try": {
			aPage, with(tooLarge, refuses("b0", blocks.Undecided)), "relay",
		},
		"or the failure to find an exit": {aPage, with(tooLarge, findsNone(exits.NoAdvice, 0)), "fail"},
		"a site that refuses all exits readmits none": {
			aPage, []step{fails("a0", deadProxy), findsNone(exits.LastResort, 0)}, "not a0, last resort",
		},
		"a pinned request begins with it": {Request{Binding: Pinned}, nil, "last resort"},
		"the last stated try still heeds the evidence": {
			twoStated, []step{rejects("a0", false, blocks.Paused, unexplained)}, "",
		},
		"but is relayed": {
			twoStated,
			[]step{rejects("a0", false, blocks.Paused, unexplained), refuses("b0", blocks.Undecided, unexplained)},
			"relay",
		},
	})
}

func TestNeed_ASecondTryHeedsItsRaceAndLeavesTheRequestAsItIs(t *testing.T) {
	s := newScript(aPage)
	fails("a1", deadProxy)(s)
	before := s.describe(new(s.state.need))

	got := s.describe(new(s.state.needBeside(1, []*exits.Try{s.through("b1").Try})))
	if want := "not a1, not b1, from tier 1, up to tier 1, if free"; got != want {
		t.Errorf("the second try needs %q, want %q", got, want)
	}
	if after := s.describe(new(s.state.need)); after != before {
		t.Errorf("the request needed %q, and now needs %q", before, after)
	}
}
