package exits

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// maxMet bounds the tries of one request that teach something once it has succeeded.
const maxMet = 8

// sequel is the control request that may follow a try, once it is over.
type sequel uint8

const (
	noSequel sequel = iota
	// testPage fetches the page without the client's secrets. If that works, it can be a control.
	testPage
	// testFrontPage finds out whether that could be a control for requests with a body, which cannot be one themselves.
	testFrontPage
	// verifyLimit finds out whether a rate limit is only for one URL.
	verifyLimit
	// suspectExit finds out whether the exit is the cause of a rejection.
	suspectExit
)

// passedExits is what the verdicts of a request have left.
type passedExits struct {
	// proxies names those whose refusal may have been about the URL, and vendorExits has such exits of rotating ones.
	proxies     []string
	vendorExits []*vendorExit
	// failing are those through which the request has failed by chance. They stay candidates.
	failing []*proxy
	// unproven has the tries that had no control.
	unproven []*Try
}

// rateLimits are those that a request has met.
type rateLimits struct {
	// last counts only once the request has succeeded, because some URLs always get 429.
	last *blocks.Met
	// onlyURL says that a control request got through when the request was limited.
	onlyURL bool
	// paused has the exits that the limits have paused.
	paused []exit
}

// Normal records a normal response to an inspected request. It returns the control requests that can now show whether the site refuses
// other exits.
func (t *Try) Normal(s site.Summary) []*Check {
	if s.Grade == site.Erred {
		return nil
	}
	m, r := t.m, t.request
	m.mu.Lock()
	defer m.mu.Unlock()
	now, page, e := m.o.Clock.Now(), &r.query.Page, m.evidence.describe(t.exit)
	known := m.evidence.open(t, now)
	outcome := known.Normal(e, blocks.Response{Static: s.Static, Sent: t.sent}, now)
	fetched := blocks.Control{Path: page.Path, Source: blocks.Fetched, Static: s.Static, Large: s.Large}
	switch {
	case s.Grade != site.Served || t.site.MaxTries() == 1:
	case page.Use == NeverAgain:
		hasControl := t.site.Spec != nil && t.site.Spec.ControlPath != ""
		if page.HasBody && !page.BestEffort && !hasControl && known.WantsFrontPage(t.audience(), now) {
			t.sequel = testFrontPage
		}
	case page.Use == AsSent:
		known.Learn(t.audience(), e, fetched, now)
	case !page.BestEffort && known.WantsTest(t.audience(), fetched, now):
		t.sequel = testPage
	}
	checks := m.conclude(t, t.audience(), &outcome, now)
	for _, earlier := range r.passed.unproven {
		// Some sites keep their robots.txt from data centres and still serve them pages.
		if s.Grade < site.Redirected || earlier.spec.Tier != t.spec.Tier && blocks.IsRobots(page.Path) {
			continue
		}
		if c := m.reopen(earlier, fetched, now); c != nil {
			checks = append(checks, c)
		}
	}
	if r.limits.last != nil && !r.limits.onlyURL {
		r.met = append(r.met, *r.limits.last)
	}
	for _, met := range r.met {
		m.evidence.recovered(t, met, now)
	}
	return checks
}

func (ev *evidence) recovered(t *Try, met blocks.Met, now time.Time) {
	if l := ev.open(t, now).Recovered(met, t.spec.Group, now); l != nil {
		ev.pacing.Learn(t.siteKey(), *l)
	}
}

// Limit is what a rate limit has done to the exit.
type Limit struct {
	// Pause is for how long the exit is paused, and Began says that it was not paused already.
	Pause time.Duration
	Began bool
	// OnlyURL says that the limit is known to be for the URL alone, so that no exit is paused.
	OnlyURL bool
}

// Limited records a response that says that it is a rate limit. final says that the request will not be sent again, so that its success
// cannot be waited for.
func (t *Try) Limited(s site.Summary, final bool) Limit {
	m, limits := t.m, &t.request.limits
	m.mu.Lock()
	defer m.mu.Unlock()
	t.request.failed = failedTries{}
	if limits.onlyURL {
		return Limit{OnlyURL: true}
	}
	now, e := m.o.Clock.Now(), m.evidence.describe(t.exit)
	l, began := m.evidence.open(t, now).Limit(e, s, now)
	switch met := (blocks.Met{Exit: e, Sign: s.Sign, Limit: l}); {
	case l.Accepted == 0:
	case final:
		m.evidence.recovered(t, met, now)
	default:
		limits.last = &met
	}
	if began && !slices.Contains(limits.paused, t.exit) {
		limits.paused = append(limits.paused, t.exit)
	}
	return Limit{Pause: l.Pause, Began: began}
}

// VerifyLimit has End test the rate limit with a control request, if there is one.
func (t *Try) VerifyLimit() { t.sequel = verifyLimit }

// LimitsWith reports whether the site is known to show its rate limit by that sign.
func (t *Try) LimitsWith(sign site.Sign) bool {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.evidence.known.Get(t.siteKey()).LimitsWith(sign, m.o.Clock.Now())
}

// Unwelcome records a response that refuses the client itself.
func (t *Try) Unwelcome(sign site.Sign) {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	m.evidence.open(t, now).Unwelcome(sign, now)
}

// Suspicion is a try that was refused, has failed or has found the site unreachable. The fields are as in blocks.Rejection.
type Suspicion struct {
	Sign                 site.Sign
	MayGuess, MayPresume bool
}

// Suspect has End find out what s means.
func (t *Try) Suspect(s Suspicion) {
	r, page := t.request, &t.request.query.Page
	r.failed = failedTries{}
	if page.HasBody && r.body == 0 {
		r.body = rand.Uint64() | 1 //nolint:gosec // it only tells requests apart
	}
	t.sequel = suspectExit
	t.rejection = blocks.Rejection{Sign: s.Sign, URL: page.Path, Body: r.body, Repeatable: page.Use == AsSent, MayGuess: s.MayGuess, MayPresume: s.MayPresume}
}

// AwaitVerdict follows End for a suspected try, and blocks until it is clear what that means. It returns blocks.Undecided if the deadline
// passes, ctx ends or the client leaves first. Further tries avoid an exit that is not the cause, because it has not helped.
func (t *Try) AwaitVerdict(ctx context.Context, deadline time.Time) blocks.Verdict {
	r, pending := t.request, t.verdict
	for !pending.decided() && timing.Wait(ctx, t.m.o.Clock, pending.done, deadline) && !r.query.Peer.Left() {
	}
	if !pending.decided() {
		return blocks.Undecided
	}
	if pending.verdict == blocks.Unknown && r.query.Page.HasBody && r.excuse() {
		return blocks.Held
	}
	switch v := pending.verdict; {
	case v == blocks.Refused, v == blocks.Held, v == blocks.Presumed:
	case t.vendor != nil:
		r.passed.vendorExits = append(r.passed.vendorExits, t.vendor)
	case v == blocks.Occasional, v == blocks.Unknown && r.query.Page.HasBody: // the exit may be the last, and other requests will soon judge it
		r.passed.failing = append(r.passed.failing, t.proxy)
	default:
		r.passed.proxies = append(r.passed.proxies, t.spec.Name)
	}
	if pending.unproven {
		r.passed.unproven = append(r.passed.unproven, t)
	}
	if (!pending.unproven || r.query.Page.HasBody) && len(r.met) < maxMet {
		t.met.Verdict = pending.verdict
		r.met = append(r.met, *t.met)
	}
	return pending.verdict
}

// excuse reports whether an exit that has refused r for an unknown reason has since turned out to be the cause, and then forgets those
// refusals. Without a control, a request can use up its tries before the other requests have shown that.
func (r *request) excuse() bool {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	now := r.m.o.Clock.Now()
	atFault := func(t *Try) bool {
		standing, _ := r.standing(t.exit, now)
		return t.proxy.removed || standing > blocks.Suspected || r.m.view.cooldownFor(t.client, t.exit, t.host, now).Active()
	}
	if !slices.ContainsFunc(r.passed.unproven, atFault) {
		return false
	}
	r.passed = passedExits{}
	return true
}
