package retry

import (
	"cmp"
	"context"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

// try gets an exit, sends the request through it, and returns the outcome as an Event.
func (r *run) try(ctx context.Context) Event {
	t, refusal := r.search.Acquire(ctx, &r.state.need)
	r.req.Record.Moved = cmp.Or(r.search.Moved(), r.req.Record.Moved)
	r.req.Record.SetExitRule(string(r.search.Reason()))
	r.req.Returned = r.state.need.Returns
	if refusal != nil {
		return r.refused(ctx, refusal)
	}

	r.state.MaxTries = cmp.Or(r.req.MaxTries, t.Site().MaxTries())
	r.state.StatesMaxTries = t.Site().StatesMaxTries()
	if r.prepareQuery(t) != nil {
		r.adopt(&tries.RoundTrip{Exit: t, Fault: &transport.Fault{Cause: transport.BadRequestBody}})
		return r.failed(ctx)
	}

	plan := r.plan(t)
	if exits.FeeOf(t).Applies() {
		r.state.restrictPaid(&plan)
	}

	began := r.o.Clock.Now()
	r.req.Record.StopWaiting(began)
	result := r.o.Tries.Run(ctx, &plan)
	r.req.Record.EndTry(began, r.o.Clock.Now())
	if result.WasSent() && !plan.Request.IsTunnel() {
		r.reason = r.reason.Again()
	}

	if result.Trip.Attempt.HiddenSend {
		r.state.tries.add(try{class: gatewayapi.Open, charged: statedTries})
	}

	r.countOthers(&result)
	r.adopt(result.Trip)
	switch {
	case r.last.Fault != nil:
		return r.failed(ctx)
	case plan.Request.IsTunnel():
		r.report(exits.Outcome{Kind: exits.Opened, FromSite: true, Timing: r.last.Timing})
		return Event{Kind: Opened}
	}
	return r.responded(ctx)
}

func (r *run) refused(ctx context.Context, refusal *exits.Refusal) Event {
	response := failure.OfRefusal(refusal)
	if refusal.Reason == exits.Barred {
		response = cmp.Or(r.req.BarredBy, failure.NothingFree)
	}
	return Event{
		Kind:       NoExit,
		Now:        r.o.Clock.Now(),
		ClientLeft: r.clientLeft(ctx),
		Refusal:    response,
		Advice:     refusal.Advice,
		Tier:       refusal.Tier,
	}
}

// AcquireSecond implements tries.ExitSource. The state does not change while parallel tries are
// running, so any goroutine may read it.
func (r *run) AcquireSecond(ctx context.Context, beside, dead []*exits.Try) *exits.Try {
	need := r.state.needBeside(beside[0].Proxy().Tier, dead)
	return r.search.AcquireSecond(ctx, &need, beside)
}

func (r *run) adopt(t *tries.RoundTrip) {
	r.last = t
	r.current = t.Exit
	if !r.state.need.TunnelTest {
		r.req.LastTry = t.Exit
	}
}

// plan says how the request is sent through t.
func (r *run) plan(t *exits.Try) tries.Plan {
	s := &r.state
	p := tries.Plan{
		Request: r.req.Request, Principal: r.req.From.Principal, Reason: r.reason,
		Arrived: r.req.Record.Arrived, Exits: r, Exit: t,
		Attempt: s.attempt(r.o.Clock.Now()), Inspected: s.inspected(), Repeatable: s.mayResend(),
	}
	if s.checksSilence() {
		p.CheckAfter = r.o.CheckAfter
	}

	p.MayResend = s.Repeat == Always && s.Binding != Pinned && s.left(statedTries) >= 2
	p.Attempt.Filter = r.req
	p.Attempt.Persistence = s.persistence(t.Effort)
	if s.need.TunnelTest {
		// A tunnel test sends no data of the client. For an inspected site, the TLS handshake must
		// succeed too.
		p.Request = &message.Request{Method: http.MethodConnect, Destination: r.req.Destination}
		return p
	}
	if t.Site().Streams() || s.Binding == Pinned {
		return p
	}

	p.Races = true
	p.ExpectsResponse = p.Inspected && r.req.Overlap() != ownership.Never
	p.Holds = r.req.Continues == nil
	if p.Inspected && p.Repeatable {
		r.planSecondTries(&p)
	}
	return p
}

// planSecondTries sets in p what happens if a repeatable request gets no response for a long time:
// whether parallel second tries start, and whether the try may be aborted.
func (r *run) planSecondTries(p *tries.Plan) {
	s := &r.state
	further := min(s.MaxTries, s.left(statedTries)) - 1
	p.Overlap = r.req.Overlap()
	if p.Overlap.Allowed() {
		p.Duplicates = further
	}

	// If the user has set maxTries explicitly, the parallel second tries may use up all tries, so
	// that none is left to send the request again.
	hasTryLeft := !s.StatesMaxTries || further > p.Duplicates
	p.MayGiveUp = p.Overlap != ownership.Never && s.left(cutTries) > 1 && hasTryLeft
	p.WasCut = s.tries.used(cutTries) > 0
}

func (r *run) clientLeft(ctx context.Context) bool { return ctx.Err() != nil || r.req.Client.Left() }
