package exits

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// sequel is the control request that may follow a response, once its try is over.
type sequel uint8

const (
	noSequel sequel = iota
	// testPage fetches the page without the client's secrets. If that works, it can be a control.
	testPage
	// verifyLimit finds out whether a rate limit is only for one URL.
	verifyLimit
	// suspectExit finds out whether the site refuses the exit.
	suspectExit
)

// passedExits is what the blocked responses of a request have left.
type passedExits struct {
	// proxies names those whose blocked response may have been about the URL, and vendorExits has such exits of rotating ones.
	proxies     []string
	vendorExits []*vendorExit
	// unproven has the tries that had no control.
	unproven []*Try
}

// rateLimits are those that a request has met.
type rateLimits struct {
	// last counts only once the request has succeeded, because some URLs always get 429.
	last *pacing.Limit
	// onlyURL says that a control request got through when the request was limited.
	onlyURL bool
	// paused has the exits that the limits have paused.
	paused []exit
}

// Normal records a response to an inspected request that is not blocked. It returns the control requests that can now show whether the
// site refuses the exits of earlier tries.
func (t *Try) Normal(s site.Summary) []*Check {
	if s.Grade == site.Failed {
		return nil
	}
	checks, limit := t.noteNormal(s)
	if limit != nil {
		t.m.o.Pacing.Learn(limit)
	}
	return checks
}

func (t *Try) noteNormal(s site.Summary) (checks []*Check, _ *pacing.Limit) {
	m, r := t.m, t.request
	m.mu.Lock()
	defer m.mu.Unlock()
	now, page := m.o.Clock.Now(), &r.query.Page
	known := m.evidence.open(t, now)
	if known.IsBlocked(t.spec.Group) { // this response unblocks it
		m.view.announce()
	}
	m.evidence.ban(t, known.Normal(m.evidence.describe(t.exit), s.Static, now), now)
	fetched := blocks.Control{Path: page.Path, Static: s.Static}
	switch {
	case s.Grade != site.Served || t.site.MaxTries() == 1 || page.Use == NeverAgain:
	case page.Use == AsSent:
		known.Learn(t.audience(), fetched, now)
	case known.WantsTest(t.audience(), fetched, now):
		t.sequel = testPage
	}
	for _, earlier := range r.passed.unproven {
		// Some sites keep their robots.txt from data centres and still serve them pages.
		if s.Grade < site.Redirected || earlier.spec.Tier != t.spec.Tier && blocks.IsRobots(page.Path) {
			continue
		}
		if c := m.reopen(earlier, fetched, now); c != nil {
			checks = append(checks, c)
		}
	}
	if r.limits.onlyURL {
		return checks, nil
	}
	return checks, r.limits.last
}

// Limit is what a rate limit has done to the exit.
type Limit struct {
	// Pause is for how long the exit is paused, and Began says that it was not paused already.
	Pause time.Duration
	Began bool
	// OnlyURL says that the limit is known to be for the URL alone, so that no exit is paused.
	OnlyURL bool
}

// Limited records a rate limit. final says that the request will not be sent again, so that its success cannot be waited for.
func (t *Try) Limited(retryAfter time.Duration, final bool) Limit {
	limit, learned := t.noteLimit(retryAfter)
	if final && learned != nil {
		t.m.o.Pacing.Learn(learned)
	}
	return limit
}

func (t *Try) noteLimit(retryAfter time.Duration) (_ Limit, learned *pacing.Limit) {
	m, met := t.m, &t.request.limits
	m.mu.Lock()
	defer m.mu.Unlock()
	t.request.failed = failedTries{}
	if met.onlyURL {
		return Limit{OnlyURL: true}, nil
	}
	now := m.o.Clock.Now()
	l := m.evidence.open(t, now).Limit(m.evidence.describe(t.exit), retryAfter, now)
	if l.Accepted > 0 {
		learned = &pacing.Limit{Site: t.siteKey(), At: now, Limit: gatewayapi.Limit{
			Accepted: l.Accepted, Span: gatewayapi.MillisOf(l.Span), Pause: gatewayapi.MillisOf(l.Pause), Announced: retryAfter > 0,
		}}
		met.last = learned
	}
	if l.Began && !slices.Contains(met.paused, t.exit) {
		met.paused = append(met.paused, t.exit)
	}
	return Limit{Pause: l.Pause, Began: l.Began}, learned
}

// VerifyLimit has End test the rate limit with a control request, if there is one.
func (t *Try) VerifyLimit() { t.sequel = verifyLimit }

// Blocked records a blocked response. End makes the exit a suspect, unless the try was a last resort.
func (t *Try) Blocked() {
	t.request.failed = failedTries{}
	if !t.request.lastResort {
		t.sequel = suspectExit
	}
}

// AwaitVerdict follows End for a blocked try, and blocks until it is clear what the response means. It returns blocks.Undecided if the
// deadline passes, ctx ends or the client leaves first. Further tries avoid an exit that is not refused, because the URL may be to blame.
func (t *Try) AwaitVerdict(ctx context.Context, deadline time.Time) blocks.Verdict {
	r, pending := t.request, t.verdict
	for !pending.decided() && timing.Wait(ctx, t.m.o.Clock, pending.done, deadline) && !r.query.Peer.Left() {
	}
	if !pending.decided() {
		return blocks.Undecided
	}
	switch {
	case pending.verdict == blocks.Refused:
	case t.vendor != nil:
		r.passed.vendorExits = append(r.passed.vendorExits, t.vendor)
	default:
		r.passed.proxies = append(r.passed.proxies, t.spec.Name)
	}
	if pending.verdict == blocks.Unknown {
		r.passed.unproven = append(r.passed.unproven, t)
	}
	return pending.verdict
}
