package retry

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
)

// try gets an exit, sends the request through it, and says what has come of that.
func (r *run) try(ctx context.Context) Event {
	t, refusal := r.search.Acquire(ctx, r.state.Need())
	if r.search.IsLastResort() {
		r.state.phase = lastResort
	}
	if refusal != nil {
		response := failure.OfRefusal(refusal)
		if refusal.Reason == exits.Barred {
			response = cmp.Or(r.req.BarredBy, failure.NothingFree)
		}
		return Event{Kind: NoExit, Now: r.o.Clock.Now(), Refusal: response, ClientLeft: r.clientLeft(ctx)}
	}
	if r.prepareQuery(t) != nil {
		r.adopt(&tries.Try{Exit: t, Fault: &transport.Fault{Cause: transport.BadRequestBody}})
		return r.failed(ctx)
	}
	plan := r.plan(t)
	result := r.o.Tries.Run(ctx, &plan)
	if result.WasSent() && !plan.Request.IsTunnel() {
		r.reason = r.reason.Again()
	}
	r.countOthers(result)
	r.adopt(result.Try)
	switch {
	case r.last.Fault != nil:
		return r.failed(ctx)
	case plan.Request.IsTunnel():
		r.current.Performance().Responded(r.last.Timing, nil)
		return Event{Kind: Opened}
	}
	return r.responded(ctx)
}

func (r *run) adopt(t *tries.Try) {
	r.last = t
	r.current = t.Exit
	if !r.state.testsTunnel() {
		r.req.LastTry = t.Exit
	}
}

// plan says how the request is sent through t.
func (r *run) plan(t *exits.Try) tries.Plan {
	s, maxTries := &r.state, r.maxTries(t)
	p := tries.Plan{
		Request: r.req.Request, Principal: r.req.From.Principal, Reason: r.reason, Arrived: r.req.Record.Arrived, Search: &r.search, Exit: t,
		Attempt: s.attempt(r.o.Clock.Now()), Inspected: s.inspected(), ChecksSilence: s.checksSilence(maxTries), Repeatable: s.mayRepeat(maxTries),
	}
	p.Attempt.Filter = r.req
	p.Attempt.Persistence = s.persistence(t.Effort)
	if s.testsTunnel() { // no data of the client passes, but the handshake with an inspected site must work too
		p.Request = &message.Request{Head: message.Head{Method: http.MethodConnect}, Destination: r.req.Destination}
		return p
	}
	if t.Site().Streams() || s.Binding == Pinned {
		return p
	}
	p.Races = true
	p.Holds = r.req.Continues == nil
	if p.Inspected && p.Repeatable {
		r.planSecondTries(&p, maxTries, t.Site().StatesMaxTries())
	}
	return p
}

// planSecondTries says what happens if a request that can be repeated stays silent.
func (r *run) planSecondTries(p *tries.Plan, maxTries int, isStated bool) {
	further := maxTries - 1
	if isStated {
		further -= r.state.stated.used()
	}
	p.Overlap = r.req.Overlap()
	if p.Overlap.Allowed() {
		p.Duplicates = further
	}
	// Under a stated maxTries, the second tries may leave none for the request to be sent again.
	hasTryLeft := !isStated || further > p.Duplicates
	p.MayGiveUp = p.Overlap != ownership.Never && r.state.failures.cuts == 0 && hasTryLeft
}

// responded says what comes of the response to the last try.
func (r *run) responded(ctx context.Context) Event {
	t, req, head := r.last, r.req.Request, &r.last.Response.Head
	if t.Attempt.IsSurelySites(req, head) {
		r.current.ReachedSite()
	}
	asksPeer := t.Attempt.IsProxysError(req, head) && r.state.mayAskPeer(head.Status) && r.peerMayHelp(head)
	if asksPeer || r.isOrdinaryErrorPage() {
		t.Fault = &transport.Fault{Cause: transport.TunnelRefused, Progress: transport.Sent, Status: head.Status}
		event := r.explain(ctx, Failed)
		event.Ordinary = !asksPeer
		return r.countFailure(event)
	}
	if r.req.Inspected {
		return r.inspect(ctx)
	}
	r.record(t, gatewayapi.Ending{Result: gatewayapi.Relayed, Status: head.Status})
	return Event{Kind: Normal}
}

// peerMayHelp reports whether the proxy's error page may have a cause that is the exit's own: its address family or its resolver.
// For an inspected request, the evidence about the site shows the second.
func (r *run) peerMayHelp(page *message.Head) bool {
	if r.search.MayLackRoute(r.current) {
		return true
	}
	return !r.req.Inspected && transport.IsFailedLookup(page) && r.search.HasPeer(r.current)
}

// mayBeErrorPage reports whether the response to t may be how a proxy refuses a connection for a plain request. Most do not mark that page.
func (r *run) mayBeErrorPage(t *tries.Try) bool {
	if t.Summary.Outcome == site.Unreachable {
		return true
	}
	isGatewayError := t.Status == http.StatusBadGateway || t.Status == http.StatusServiceUnavailable
	return isGatewayError && t.Summary.Result == site.OK && !t.Attempt.Reused && !t.Attempt.IsSurelySites(r.req.Request, &t.Response.Head)
}

func (r *run) isOrdinaryErrorPage() bool {
	t := r.last
	return t.Summary.Outcome != site.Normal && r.mayBeErrorPage(t) && r.isOrdinary(quality.Connecting, t.Summary.Sign, transport.Sent)
}

// isOrdinary counts a failure of the last try, and reports whether it is put down to chance.
func (r *run) isOrdinary(step quality.Step, sign site.Sign, progress transport.Progress) bool {
	return r.state.mayBlameChance(step, progress, r.maxTries(r.current)) && r.current.Performance().Failed(step, sign)
}

// inspect tells the exit what the response shows.
func (r *run) inspect(ctx context.Context) Event {
	t, resp, summary := r.current, r.last.Response, &r.last.Summary
	r.req.Classification = summary.Classification
	r.req.Received = r.last.Timing.Size
	resp.Fields = slices.DeleteFunc(resp.Fields, isOwnField)
	r.record(r.last, r.countResponse(r.last))
	if r.state.Binding == Pinned {
		return Event{Kind: Normal}
	}
	if !r.mayBeErrorPage(r.last) {
		t.Performance().Responded(r.last.Timing, summary)
	}
	switch summary.Outcome {
	case site.Normal:
		if resp.Status == http.StatusHTTPVersionNotSupported && summary.Unmirrored {
			t.Unwelcome(site.OnlyHTTP2)
		}
		r.o.Controls.Start(t.Normal(*summary), r.req.Request)
	case site.Unwelcome:
		t.Unwelcome(summary.Sign)
	default:
		event := r.event(ctx, Rejected)
		event.Sign = summary.Sign
		event.RetryAfter = summary.RetryAfter
		return event
	}
	return Event{Kind: Normal}
}

// failed says what comes of the fault of the last try.
func (r *run) failed(ctx context.Context) Event {
	t, kind := r.last, Failed
	if t.Step == quality.Receiving {
		kind = BrokenOff
		r.countResponse(t)
	}
	event := r.explain(ctx, kind)
	if mayBeChance(&event) {
		event.Ordinary = r.isOrdinary(t.Step, event.Sign, t.Fault.Progress)
	}
	if t.Fault.Cause == transport.NeedsHTTP2 && t.Fault.Unmirrored && r.state.Binding != Pinned {
		r.current.Unwelcome(site.OnlyHTTP2)
	}
	return r.countFailure(event)
}

// explain returns the event for the fault of the last try.
func (r *run) explain(ctx context.Context, kind Kind) Event {
	event, fault := r.event(ctx, kind), r.last.Fault
	event.Fault = *fault

	if fault.Sign() == site.NoConnection && r.state.Binding == Unbound && r.search.MayLackRoute(r.current) { // most proxies give no reason
		event.Fault.Cause = transport.Unroutable
	}
	event.Cut = r.current.WasCut()
	event.Aborted = r.req.Client.Aborted()
	if r.current.WasSilenced() {
		event.Cut = false
		event.Fault.Cause = transport.TimedOut
	}
	closedWhileIdle := fault.Reused && event.Fault.Cause == transport.Closed && !r.current.LimitsWith(site.Reset)
	if kind == Failed && r.state.inspected() && !closedWhileIdle && !event.Cut && event.Aborted == nil {
		event.Sign = event.Fault.Sign()
	}
	return event
}

// event returns what every event of the current try has that can lead to another.
func (r *run) event(ctx context.Context, kind Kind) Event {
	t := r.current
	return Event{
		Kind: kind, Now: r.o.Clock.Now(), ClientLeft: r.clientLeft(ctx), MaxTries: r.maxTries(t), Tier: t.Proxy().Tier, Rank: r.search.Rank(t),
		Listed: strings.HasPrefix(t.Proxy().Group, gatewayapi.SourceGroup), Rotating: t.ExitName() != "", MadeRoom: r.last.Attempt.MadeRoom,
		StatesMaxTries: t.Site().StatesMaxTries(),
	}
}

// maxTries returns the limit for the request while it uses t.
func (r *run) maxTries(t *exits.Try) int { return cmp.Or(r.req.MaxTries, t.Site().MaxTries()) }

func (r *run) clientLeft(ctx context.Context) bool { return ctx.Err() != nil || r.req.Client.Left() }
