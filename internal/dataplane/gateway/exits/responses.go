package exits

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// maxRejections bounds the rejections that one request remembers, and maxSearched the open tries that one rejection looks through.
const maxRejections, maxSearched = 32, 1024

// passedExits is what the verdicts of a request have left.
type passedExits struct {
	// proxies names those whose refusal may have been about the URL, and vendorExits has such exits of rotating ones.
	proxies     []string
	vendorExits []*vendorExit
	// unproven has the tries that had no control.
	unproven []*Try
}

func (t *Try) described() blocks.Request {
	r, page := t.request, &t.request.query.Page
	// A URL that has just worked is hardly forbidden, so each of its rejections shows as much as that of another URL.
	if page.JustWorked || page.HasBody && r.id == 0 {
		r.id = rand.Uint64() | 1 //nolint:gosec // it only tells requests apart
	}
	origin := blocks.Origin{
		Site:        t.scope.key,
		Audience:    blocks.Audience{Principal: t.client.Principal, Group: t.spec.Group, Address: page.Address, ServerName: page.ServerName, Host: page.Authority},
		ControlPath: t.site.ControlPath(), NoControls: t.site.MaxTries() == 1,
	}
	if t.m.evidence.sectionsOf(t.siteKey()).MayBeSection(r.class) {
		origin.Class = r.class
	}
	return blocks.Request{
		Exit: t.m.evidence.describe(t.exit), Origin: origin, Sent: t.sent, Path: page.Path, Use: page.Use, OwnExit: page.OwnExit, ID: r.id, Login: page.Login,
		BestEffort: page.BestEffort, Earlier: r.rejections,
	}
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
	if t.isOutdated() {
		return nil
	}
	now, page := m.o.Clock.Now(), &r.query.Page
	if t.lease != nil {
		t.lease.served = true
	}
	m.observeClass(t, &s, now)
	checks := m.observe(t, &blocks.Served{Request: t.described(), Grade: s.Grade, Static: s.Static, Large: s.Large, Has: s.Has}, now)
	r.crawled.Connected(t.spec.Name)
	if s.Grade == site.Served && !blocks.IsRobots(page.Path) { // many hosts refuse everything else
		r.crawled.Served(now)
	}
	if !page.staysInTier() {
		m.crawls.served(t.client.Principal, t.site.Key, now)
	}
	for _, earlier := range r.passed.unproven {
		// Some sites keep their robots.txt from data centres and still serve them pages.
		if s.Grade < site.Redirected || earlier.spec.Tier != t.spec.Tier && blocks.IsRobots(page.Path) {
			continue
		}
		if lacked := earlier.rejection.Sign.Lacks; lacked != 0 && lacked != s.Has { // this response has not shown the text either
			continue
		}
		fetched := blocks.Control{Path: page.Path, Source: blocks.Fetched, Static: s.Static, Large: s.Large, Had: s.Has}
		checks = append(checks, m.suspectAgain(earlier, fetched, now)...)
	}
	return checks
}

// suspectAgain follows the success of the request of the earlier try t, which has fetched a page through another exit.
func (m *Manager) suspectAgain(t *Try, fetched blocks.Control, now time.Time) []*Check {
	p := t.proxy
	if t.isOutdated() || p.removed || !p.spec.Available || m.view.cooldownFor(t.client, t.exit, t.host, now).Active() {
		return nil
	}
	page := &t.request.query.Page
	mayRefetch := page.Use == ownership.AsSent && !page.OwnExit && t.site.ControlPath() == ""
	if p.spec.Capped || !mayRefetch { // the lease of a capped one has been given back
		fetched = blocks.Control{}
	}
	checks := m.observe(t, blocks.ServedElsewhere{Rejection: t.rejection, Control: fetched}, now)
	return m.addOwnCheck(checks, t, nil, now)
}

// LimitsWith reports whether the site is known to show its rate limit by that sign.
func (t *Try) LimitsWith(sign site.Sign) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.known().LimitsWith(sign, t.m.o.Clock.Now())
}

// Unwelcome records a response that refuses the client itself.
func (t *Try) Unwelcome(sign site.Sign) { t.report(blocks.Unwelcome{Sign: sign}) }

// report passes on an event that begins no check.
func (t *Try) report(event blocks.Event) {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.m.observe(t, event, t.m.o.Clock.Now())
}

// Suspect has End complete r, and find out what it means. It returns the pool for the connection of t.
func (t *Try) Suspect(r *blocks.Rejection) transport.Pool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	earlier := t.request.failed
	t.request.failed = failedTries{}
	if t.mayMoveSession() { // the session must not return to the exits that it has left
		t.request.failed = failedTries{proxies: earlier.proxies, left: earlier.left}
	}
	if r.Sign.Outcome == site.Unreachable { // the site may have caused the earlier failures too
		t.request.setbacks = nil
	}
	t.rejection = r
	t.rotation = newRotationCheck(t, t.m.o.Clock.Now())
	if t.rotation == nil {
		return transport.CommonPool
	}
	if t.rotation.mayTest { // the test begins with a control request
		r.Guesses = 0
	}
	return transport.RejectedPool
}

// judge takes the rejection of t, which has not ended yet.
func (m *Manager) judge(t *Try, now time.Time) (checks []*Check) {
	r, rejection := t.request, t.rejection
	m.observeClass(t, &site.Summary{Sign: rejection.Sign, RetryAfter: rejection.RetryAfter}, now)
	// What the request has met before its section was separated has been explained by that.
	r.rejections = slices.DeleteFunc(slices.Clone(r.rejections), func(earlier *blocks.Rejection) bool {
		return t.scope.section != "" && earlier.Origin.Site != t.scope.key
	})
	rejection.Request = t.described()
	groupHasWorked := t.known().Group(t.spec.Group).HasWorked
	if rejection.Sign.Outcome == site.Refused && !groupHasWorked && t.proxy.load > 1 && len(m.tries) <= maxSearched {
		t.overlapping = slices.DeleteFunc(m.tries.snapshot(), func(other *Try) bool {
			return other.exit != t.exit || other.host != t.host || other.purpose != forInspection
		})
	}
	if t.vendor != nil {
		m.vendor.rejected(t, now)
	}
	forbiddenBelow := r.need.Extra.Has(t.spec.Tier) && rejection.Sign.Outcome == site.Refused
	switch {
	case m.view.cooldowns.of(t.proxy, t.host, now).Banned, t.vendor != nil && t.vendor.state != usable: // the request was sent before the ban
		rejection.Verdict = blocks.ExitRefused
	case t.isOutdated():
		rejection.Verdict = blocks.ExitRefused
	case forbiddenBelow && !groupHasWorked: // the response is no evidence against this group
		m.vendor.giveUp(t.vendor)
		rejection.Judgement = blocks.Judgement{Verdict: blocks.Unknown, Unproven: true}
	default:
		checks = m.observe(t, rejection, now)
	}
	if len(r.rejections) < maxRejections {
		r.rejections = append(r.rejections, rejection)
	}
	return checks
}

// GiveBack says that the request of t ends with a rejection.
func (t *Try) GiveBack() {
	if len(t.request.rejections) > 0 {
		t.report(blocks.GivenBack{Rejections: t.request.rejections, ClientLeft: t.request.query.Peer.Left()})
	}
}

// AwaitVerdict follows End for a suspected try, and blocks until it is clear what that means. The verdict is blocks.Undecided if the deadline
// passes, ctx ends or the client leaves first.
func (t *Try) AwaitVerdict(ctx context.Context, deadline time.Time) blocks.Judgement {
	for {
		judgement, changed := t.takeJudgement()
		if judgement.Verdict != blocks.Undecided || !timing.Wait(ctx, t.m.o.Clock, changed, deadline) || !t.request.keepsWaiting() {
			return judgement
		}
	}
}

// takeJudgement has further tries avoid an exit that is not the cause, because it has not helped. If there is no verdict yet, the channel
// is closed when there may be one.
func (t *Try) takeJudgement() (blocks.Judgement, <-chan struct{}) {
	r, m := t.request, t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	j, lacksControl := t.rejection.Judgement, t.rejection.LacksControl()
	switch v := j.Verdict; {
	case t.isOutdated():
		return blocks.Judgement{Verdict: blocks.ExitRefused}, nil
	case t.overlapping != nil && t.known().Group(t.spec.Group).HasWorked:
		return blocks.Judgement{Verdict: blocks.Paused}, nil
	case slices.ContainsFunc(t.overlapping, m.tries.has) && m.o.Clock.Now().Before(timing.Earliest(r.query.Page.Deadline, t.sent.Add(m.o.Patience))):
		return blocks.Judgement{}, m.view.changed
	case v == blocks.Undecided, v == blocks.ExitRefused:
	case v == blocks.Paused, v == blocks.Presumed: // the request waits from now on, and the exits that it has passed may be the only ones that work
		r.passed.proxies = nil
		if t.known().Group(t.spec.Group).HasWorked && r.movesSession(t, m.o.Clock.Now()) {
			r.failed.leave(t)
		}
	case v == blocks.Unknown && lacksControl && r.passedExitAtFault(m.o.Clock.Now()):
		// Without a control, a request can use up its tries before the other requests have shown that the exit is the cause.
		r.passed = passedExits{}
		return blocks.Judgement{Verdict: blocks.Paused}, nil
	case v != blocks.Forbidden && r.movesSession(t, m.o.Clock.Now()):
		r.failed.leave(t)
	case r.client.Session != "" && (v == blocks.Unknown || v == blocks.Forbidden): // the next try is through the same exit
	case t.vendor != nil:
		r.passed.vendorExits = append(r.passed.vendorExits, t.vendor)
	case v == blocks.Guessed, v == blocks.Occasional, v == blocks.Unknown && lacksControl: // the exit may be the last, and other requests will soon judge it
	case t.rotation != nil && t.rotation.listSize == 1: // the next connection may have another address
	default:
		r.passed.proxies = append(r.passed.proxies, t.spec.Name)
	}
	if j.OnLogin {
		r.floor = 0
	}
	if j.Unproven || j.Verdict == blocks.Unknown && lacksControl {
		r.passed.unproven = append(r.passed.unproven, t)
	}
	return j, m.view.changed
}

// passedExitAtFault reports whether an exit that has refused r for an unknown reason has since turned out to be the cause.
func (r *request) passedExitAtFault(now time.Time) bool {
	return slices.ContainsFunc(r.passed.unproven, func(t *Try) bool {
		return t.proxy.removed || r.standing(t.exit, now).Access > blocks.AwaitsControl || r.m.view.cooldownFor(t.client, t.exit, t.host, now).Active()
	})
}
