package retry

import (
	"context"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// report passes the outcome of the last try to package exits, and starts the control requests that
// exits asks for in return.
func (r *run) report(o exits.Outcome) exits.Findings {
	found := r.current.Report(&o)
	r.startChecks(found.Checks, r.req.Record.Tries()+1) // The try is recorded after its report.
	return found
}

// startChecks starts the control requests of checks. try is the number of the try that has caused
// them.
func (r *run) startChecks(checks []*exits.Check, try int) {
	r.req.Record.AddOwn(r.o.Controls.Start(checks, r.req.Request), try)
}

// responded reports the response to the last try, and returns the Event that it amounts to.
func (r *run) responded(ctx context.Context) Event {
	t, req, head := r.last, r.req.Request, &r.last.Response.Head
	outcome := exits.Outcome{Kind: exits.Relayed, FromSite: t.Attempt.IsSurelySites(req, head)}
	switch {
	case t.Attempt.IsProxysError(req, head) && r.anotherTryMayHelp(head):
		outcome.Kind = exits.Failed
		return r.failedWithErrorPage(ctx, r.report(outcome))
	case !r.req.Inspected:
		r.report(outcome)
		r.record(t, gatewayapi.Ending{Result: gatewayapi.Relayed, Status: head.Status})
		return Event{Kind: Normal}
	case r.state.Binding == Pinned:
		r.report(outcome)
		r.takeInspected()
		return Event{Kind: Normal}
	}
	return r.inspect(ctx, outcome.FromSite)
}

// anotherTryMayHelp reports whether the request is retried after the proxy's own error page,
// instead of passing that page to the client.
func (r *run) anotherTryMayHelp(page *message.Head) bool {
	s := &r.state
	if s.Repeat != Always || page.Status == http.StatusGatewayTimeout {
		return false
	}
	if !s.Inspected && s.hasRepeatsLeft(maxBriefRepeats) {
		return true
	}
	return s.mayAskPeer() && r.peerMayHelp(page)
}

// peerMayHelp reports whether another exit may avoid the proxy's error page, because the cause may
// be this exit's address family or its DNS resolver. The resolver is not considered for an
// inspected request, because the evidence that is collected about the site reveals a bad resolver.
func (r *run) peerMayHelp(page *message.Head) bool {
	if r.current.MayLackRoute() {
		return true
	}
	return !r.req.Inspected && transport.IsFailedLookup(page) && r.current.HasPeer()
}

// inspect reports the response to an inspected request to package exits, and returns the Event that
// the response amounts to.
func (r *run) inspect(ctx context.Context, fromSite bool) Event {
	t, summary := r.last, &r.last.Summary
	isNormal, mayBeErrorPage := summary.Outcome == site.Normal, r.mayBeErrorPage(t)
	isUnmarkedError := !fromSite && summary.Outcome == site.Failed && summary.Result == site.OK
	mayBeDeadLink := isUnmarkedError || summary.Outcome == site.Unreachable
	found := r.report(exits.Outcome{
		Kind: exits.Inspected, FromSite: fromSite, Timing: t.Timing, Summary: summary,
		Fields: judgement.PlatformFieldsOf(&t.Response.Head), MayBeErrorPage: mayBeErrorPage,
		MayBeChance: !isNormal && mayBeErrorPage && r.state.mayBlameChance(quality.Connecting, transport.Sent),
		Step:        quality.Connecting, Sign: summary.Sign, Status: t.Response.Status,
		NeedsHTTP2:       isNormal && t.Response.Status == http.StatusHTTPVersionNotSupported && summary.Unmirrored,
		MayBeDeadLink:    mayBeDeadLink,
		MayBeUnknownName: !fromSite && t.Response.Status == http.StatusNotFound,
	})
	if found.Ordinary {
		return r.failedWithErrorPage(ctx, found)
	}

	r.takeInspected()
	if found.Unconfirmed && !blocks.IsRobots(r.state.Path) {
		// a 404 for robots.txt is no failure, because many sites have none
		r.req.Record.Ending.Result = gatewayapi.Failed
	}
	r.noteDoubt()
	switch {
	case summary.IsWorthRetry:
	case summary.QuotaEnds > 0 && !exits.FeeOf(r.current).Applies():
		return Event{Kind: Normal, RetryAfter: summary.QuotaEnds}
	case isNormal, summary.Outcome == site.Unwelcome:
		return Event{Kind: Normal}
	}

	event := r.event(ctx, Rejected)
	event.Findings = found
	if summary.IsWorthRetry {
		event.IsDoubted = true
		return event
	}

	event.Sign = summary.Sign
	event.RetryAfter = summary.RetryAfter
	event.MayBeErrorPage = mayBeDeadLink
	event.Took = t.Took
	r.state.noteForLateTries(&event, r.current.Ref(), r.current.Patience(troubleOf(&event), event.Sign))
	return event
}

// takeInspected records the inspected response to the last try as the request's latest response.
func (r *run) takeInspected() {
	t := r.last
	r.req.Classification = t.Summary.Classification
	r.req.Received = t.Timing.Size
	r.req.Unfinished = t.Unfinished
	t.Response.Fields = slices.DeleteFunc(t.Response.Fields, isOwnField)
	r.record(t, r.countResponse(t))
}

// mayBeErrorPage reports whether the response to t may be the error page with which a proxy reports
// a failed connection for a plain HTTP request. Most proxies do not mark that page as their own.
func (r *run) mayBeErrorPage(t *tries.RoundTrip) bool {
	if t.Summary.Outcome == site.Unreachable {
		return true
	}
	isGatewayError := t.Status == http.StatusBadGateway || t.Status == http.StatusServiceUnavailable
	return isGatewayError && t.Summary.Result == site.OK && !t.Attempt.Reused &&
		!t.Attempt.IsSurelySites(r.req.Request, &t.Response.Head)
}

// failedWithErrorPage takes the response to the last try for the proxy's own error page, and
// returns the Event for a tunnel that the proxy has refused.
func (r *run) failedWithErrorPage(ctx context.Context, found exits.Findings) Event {
	r.last.Fault = &transport.Fault{
		Cause:    transport.TunnelRefused,
		Progress: transport.Sent,
		Status:   r.last.Response.Status,
	}
	event := r.explain(ctx, Failed)
	event.Findings = found
	return r.countFailure(event)
}

// failed reports the failure of the last try, and returns the Event that it amounts to.
func (r *run) failed(ctx context.Context) Event {
	t, kind := r.last, Failed
	if t.Step == quality.Receiving {
		kind = BrokenOff
		r.countResponse(t)
	}

	event := r.explain(ctx, kind)
	event.Findings = r.report(exits.Outcome{
		Kind: exits.Failed, MayBeChance: mayBeChance(&event) && r.state.mayBlameChance(t.Step, t.Fault.Progress),
		Step: t.Step, Sign: event.Sign, Status: t.Fault.HTTPStatus(),
		NeedsHTTP2:    t.Fault.Cause == transport.NeedsHTTP2 && t.Fault.Unmirrored && r.state.Binding != Pinned,
		MayBeDeadLink: mayBeDeadLink(&event),
		RefusedTunnel: refusesTunnel(t.Fault),
		Vendor:        t.Fault.Vendor,
	})

	readAsDeadLink(&event, r.state.inspected())
	return r.countFailure(event)
}

// explain returns the Event for the failure of the last try. It does not set the event's Findings.
func (r *run) explain(ctx context.Context, kind Kind) Event {
	event, fault := r.event(ctx, kind), r.last.Fault
	event.Fault = *fault
	if fault.Sign() == site.NoConnection && r.state.Binding == Unbound && r.current.MayLackRoute() {
		// Most proxies do not say why a connection has failed, so a first failure through IPv6 is
		// taken for a missing route.
		event.Fault.Cause = transport.Unroutable
	}

	event.Cut = r.current.WasCut()
	event.LostProxy = r.current.HasLostProxy()
	event.Aborted = r.req.Client.Aborted()
	if r.current.WasSilenced() {
		event.Cut = false
		event.Fault.Cause = transport.TimedOut
	}

	isHarmlessClose := event.Fault.ClosedWhileIdle() && !r.current.LimitsWith(site.Reset)
	if kind == Failed && r.state.inspected() && !isHarmlessClose && !event.Cut && event.Aborted == nil {
		event.Sign = event.Fault.Sign()
	}
	return event
}

// event returns an event that describes the current try.
func (r *run) event(ctx context.Context, kind Kind) Event {
	t, last := r.current, r.req.LastExit
	return Event{
		Kind: kind, Now: r.o.Clock.Now(), ClientLeft: r.clientLeft(ctx), Try: t,
		Tier: t.Proxy().Tier, Listed: t.IsListed(), Rotating: t.ExitName() != "",
		MadeRoom:   r.last.Attempt.MadeRoom,
		MayReturn:  last != exits.Ref{} && last != t.Ref() && last.Tier <= t.Proxy().Tier,
		PerRequest: exits.FeeOf(t).Applies(), Paid: exits.FeeOf(t).WasReserved(),
	}
}
