package retry

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

const dialTimeout = 15 * time.Second

// played is an event, with the facts that the loop keeps beside it.
type played struct {
	Event
	// tooLarge says that a withheld response has not fitted in memory.
	tooLarge bool
	// oftenFails says that such proxies often fail by chance, so that the loop asks whether this
	// failure may be one of those.
	oftenFails bool
	// statesMaxTries says that the Site of the try states its maxTries.
	statesMaxTries bool
}

func (e played) with(change func(*played)) played {
	change(&e)
	return e
}

func (e played) dearer() played    { return e.with(func(e *played) { e.HasDearer = true }) }
func (e played) left() played      { return e.with(func(e *played) { e.ClientLeft = true }) }
func (e played) large() played     { return e.with(func(e *played) { e.tooLarge = true }) }
func (e played) outside() played   { return e.with(func(e *played) { e.OutsideSession = true }) }
func (e played) mayReturn() played { return e.with(func(e *played) { e.MayReturn = true }) }
func (e played) after(d time.Duration) played {
	return e.with(func(e *played) { e.Now = start.Add(d) })
}

func (e played) flaky() played   { return e.with(func(e *played) { e.oftenFails = true }) }
func (e played) reused() played  { return e.with(func(e *played) { e.Fault.Reused = true }) }
func (e played) inList() played  { return e.with(func(e *played) { e.Listed = true }) }
func (e played) inTier1() played { return e.with(func(e *played) { e.Tier = 1 }) }

// signed gives a failure the sign that it has for an inspected request.
func (e played) signed() played { return e.with(func(e *played) { e.Sign = e.Fault.Sign() }) }

// excused says that so many of the request's tries have met a site that rejects many URLs which work.
func (e played) excused(tries int) played { return e.with(func(e *played) { e.ExtraTries = tries }) }

// unpromising says that the site seems to refuse the whole group of the exit.
func (e played) unpromising() played { return e.with(func(e *played) { e.Unpromising = true }) }

// explorable says that the site has served no exit yet, and that the tier has one that it has not
// rejected.
func (e played) explorable() played { return e.with(func(e *played) { e.CanExplore = true }) }

// movable says that the session is new, and that its tier has a better exit.
func (e played) movable() played { return e.with(func(e *played) { ofNewSession(&e.Event) }) }

// times repeats a series of events.
func times(n int, events ...played) []played { return slices.Repeat(events, n) }

// thrice is what a session does after the first three events of fourTimes.
const thrice = "retry (chance), retry (chance), retry (chance), "

func fourTimes(e played, then ...played) []played { return append([]played{e, e, e, e}, then...) }

func fault(cause transport.Cause, progress transport.Progress) played {
	return played{Kind: Failed, Fault: transport.Fault{Cause: cause, Progress: progress}}
}

func vendor(m proxyspec.Meaning) played {
	return fault(transport.Explained, transport.Connected).with(func(e *played) {
		e.Fault.Vendor = &proxyspec.VendorError{Meaning: m}
	})
}

func judged(v blocks.Verdict) played {
	return played{
		Kind:    Judged,
		Verdict: v}
}

func limited(end time.Duration) played {
	return played{
		Kind: Rejected, Sign: site.Sign{Outcome: site.Limited, HasRetryAfter: end > 0}, RetryAfter: end,
	}
}

func (e played) strikes(n int) played { return e.with(func(e *played) { e.Strikes = n }) }

var (
	stepNames = map[Step]string{
		Fail: "fail", Relay: "relay", Replay: "replay", Retry: "retry",
		AwaitVerdict: "verdict",
	}
	blameNames = map[exits.Blame]string{
		exits.BlameNobody: "nobody", exits.BlameSite: "site", exits.BlameUnclear: "unclear",
		exits.BlameSuspected: "suspected", exits.BlameProxy: "proxy",
		exits.BlameID: "ID", exits.BlameAllIDs: "all IDs", exits.BlameProhibition: "prohibition",
		exits.BlameChance: "chance", exits.BlameCertificate: "certificate",
		exits.BlameRoute: "route", exits.BlameLimit: "limit",
	}
)

// turn is one call of Decide, with the state that the loop has afterwards.
type turn struct {
	event  Event
	action Action
	state  State
	// floor is the lowest tier before the call.
	floor policy.Tier
}

// playTurns passes events to Decide as the loop does.
func playTurns(r Request, maxTries int, events []played) (turns []turn) {
	r.Deadline = cmp.Or(r.Deadline, start.Add(time.Minute))
	r.DialTimeout = dialTimeout
	r.MaxTries = maxTries
	s := NewState(r)
	for _, e := range events {
		s.attempt(start)
		s.StatesMaxTries = s.StatesMaxTries || e.statesMaxTries
		e.Now = policy.Later(e.Now, start)
		if e.Kind == Failed {
			step := quality.Connecting
			if e.Fault.Progress >= transport.Sent {
				step = quality.Waiting
			}
			e.Ordinary = e.Ordinary ||
				e.oftenFails && mayBeChance(&e.Event) && s.mayBlameChance(step, e.Fault.Progress)
			readAsDeadLink(&e.Event, s.inspected())
		}

		var a Action
		floor := s.need.Tiers.Floor
		s, a = Decide(s, e.Event)
		if e.Kind == Rejected && a.Step != Relay {
			s.withheld(!e.tooLarge)
		}

		turns = append(turns, turn{e.Event, a, s, floor})
		if a.Step == AwaitFirstPage {
			a.Step, a.Rule = Retry, retryBriefly
			turns = append(turns, turn{e.Event, a, s, floor})
		}
	}
	return turns
}

func (t turn) String() string {
	a, need := t.action, t.state.need
	if a.Step == AwaitFirstPage {
		return "first page"
	}

	words, isRetry := stepNames[a.Step], a.Step == Retry && a.Rule != retryLastResort
	if a.Rule == retryLastResort {
		words = "last resort"
	}
	add := func(applies bool, text ...any) {
		if applies {
			words += " " + fmt.Sprint(text...)
		}
	}
	if a.Step == Fail {
		add(true, a.Response.Code)
	}

	add(a.NotBefore.After(t.event.Now), "in ", a.NotBefore.Sub(t.event.Now))
	add(isRetry && need.Tiers.Floor > t.floor, "higher")
	add(a.Rule == retrySessionMovesDown, "lower")
	add(isRetry && need.TunnelTest, "testing")
	add(isRetry && need.Returns, "returning")
	add(isRetry && need.Wait == exits.NoWait, "if free")
	add(a.Cause != nil, "(", blameNames[a.Blame], ")")
	add(!hasFittingRule(&a), "under the wrong name ", strconv.Quote(string(a.Rule)))
	return words
}

// hasFittingRule reports whether a has a name that agrees with its step.
func hasFittingRule(a *Action) bool {
	switch {
	case a.Step == AwaitVerdict:
		return a.Rule == ""
	case a.Step.endsRequest():
		return strings.HasPrefix(string(a.Rule), "Stop/")
	}
	return strings.HasPrefix(string(a.Rule), "Retry/")
}

// play describes the action that follows each event.
func play(r Request, maxTries int, events []played) string {
	var steps []string
	for _, t := range playTurns(r, maxTries, events) {
		steps = append(steps, t.String())
	}
	return strings.Join(steps, ", ")
}

// story is what happens to one request.
type story struct {
	request  Request
	maxTries int
	events   []played
	// want describes all actions, or only the last ones if it begins with "... ".
	want string
}

func checkStories(t *testing.T, stories map[string]story) {
	t.Helper()
	for name, s := range stories {
		got := play(s.request, s.maxTries, s.events)
		if end, isEnd := strings.CutPrefix(s.want, "... "); isEnd && strings.HasSuffix(got, ", "+end) {
			continue
		}
		if got != s.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, s.want)
		}
	}
}

// The requests and the events of the stories.
var (
	tunnel = Request{}
	get    = Request{Repeat: Always}
	post   = Request{}
	page   = Request{Inspected: true, Repeat: Always}
	order  = Request{Inspected: true}
	// advert is a resource of another site on a browser's page.
	advert  = Request{Inspected: true, Repeat: Always, BestEffort: true}
	robots  = Request{Inspected: true, Repeat: Always, Path: "/robots.txt"}
	boundBy = func(r Request, b Binding) Request { r.Binding = b; return r }

	opened, normal, blocked = played{Kind: Opened}, played{Kind: Normal}, played{
		Kind: Rejected, Sign: site.Sign{Outcome: site.Refused},
	}
	noExit  = played{Kind: NoExit, Refusal: failure.NothingFree}
	noMoney = played{
		Kind: NoExit, Refusal: &message.Failure{Code: failure.CodeBudgetExhausted},
	}
	dead, reset, silence = fault(transport.Closed,
		transport.Dialing), fault(transport.Closed, transport.Sent), fault(transport.TimedOut, transport.Sent)
	unreachable = fault(transport.TunnelRefused, transport.Connected).with(func(e *played) {
		e.Fault.Status = 502
	})
	stale              = reset.with(func(e *played) { e.Fault.Reused = true })
	cut                = reset.with(func(e *played) { e.Cut = true })
	brokenOff          = reset.with(func(e *played) { e.Kind = BrokenOff })
	listed             = dead.with(func(e *played) { e.Listed = true })
	noID               = vendor(proxyspec.NoExit)
	refused, forbidden = judged(blocks.ExitRefused), judged(blocks.Forbidden)
	held, chance       = judged(blocks.Paused), judged(blocks.Occasional)
	crowded            = chance.with(func(e *played) { e.ExtraTries = 3 })
	guessed            = judged(blocks.ProbablyOccasional)
	untried            = chance.with(func(e *played) { e.CanExplore = true })
	brief              = func(e played) played { return e.with(func(e *played) { e.Effort = breadth.Brief }) }
	single             = func(e played) played { return e.with(func(e *played) { e.Effort = breadth.Single }) }
	reached            = func(e played) played { return e.with(func(e *played) { e.SiteHasWorked = true }) }
	forbiddenHost      = fault(transport.TunnelRefused, transport.Connected).with(func(e *played) {
		e.Fault.Status = 403
	})
	newSession = func(e played) played {
		return e.with(func(e *played) {
			e.Assessment = exits.Assessment{SessionHasDearerExit: true, Unpromising: true}
		})
	}
	serverError  = blocked.with(func(e *played) { e.Sign.Outcome = site.Failed })
	deadHost     = unreachable.with(func(e *played) { e.Sign = site.NoConnection })
	downSite     = deadHost.with(func(e *played) { e.SiteHasWorked = true })
	untrusted    = fault(transport.Untrusted, transport.Connected)
	ordinary     = downSite.with(func(e *played) { e.Ordinary = true })
	closedSocket = fault(transport.Closed, transport.Connected)
	badHandshake = fault(transport.HandshakeFailed, transport.Connected)
	unroutable   = fault(transport.Unroutable, transport.Connected)
	// blockedForNow is a 403 with Retry-After, as GitHub's API sends it.
	blockedForNow  = blocked.with(func(e *played) { e.Sign.HasRetryAfter, e.RetryAfter = true, time.Second })
	challenged     = blocked.with(func(e *played) { e.Sign.Final = true })
	unknown, short = judged(blocks.Unknown), limited(time.Second)
)
