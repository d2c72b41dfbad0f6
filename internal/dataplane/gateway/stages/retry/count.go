package retry

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
)

// countResponse adds the inspected response of t to the usage, and returns how the try has ended,
// for the log of requests.
func (r *run) countResponse(t *tries.RoundTrip) gatewayapi.Ending {
	r.req.Responses++
	reported := t.Summary
	if reported.Outcome == site.Failed && t.Exit.LimitsWith(reported.Sign) {
		// This site is known to signal rate limits with this server error, so the usage and the log
		// count it as a rate limit.
		reported.Outcome = site.Limited
		reported.Result = site.RateLimited
	}

	if r.state.Binding != Pinned {
		// A request that is pinned to one proxy is left out, because it would distort the figures
		// of the crawl that it is meant to diagnose.
		r.o.Usage.AddTry(t.Exit.UsageKey(), reported, reported.Outcome != site.Unreachable)
	}
	switch {
	case reported.Outcome == site.Unreachable:
		r.req.Tracked.FailedAtVendor(t.Status)
	case reported.Outcome == site.Normal:
	case t == r.last:
		r.req.Tracked.Rejected(reported.Sign, t.Response)
	default: // The response of a parallel try has been closed.
		r.req.Tracked.Rejected(reported.Sign, nil)
	}
	return requestlog.EndingOf(&reported, t.Status)
}

// countFailure adds a failed try to the usage if the site may have caused the failure, or if the
// try was sent through a proxy that charges per request. It returns e unchanged.
func (r *run) countFailure(e Event) Event {
	if f := &e.Fault; f.Status != 0 || f.Vendor != nil || f.Cause == transport.Rejected {
		r.req.Tracked.FailedAtVendor(f.Status)
	}

	isSites := e.Sign != (site.Sign{}) && !e.Ordinary
	switch {
	case r.state.Binding == Pinned:
	case e.Paid && e.Kind == Failed && r.req.Inspected:
		r.req.PaidFailures++
		r.o.Usage.AddPaidFailure(r.current.UsageKey(), signOfPaidFailure(&e, isSites))
	case isSites:
		r.o.Usage.AddTry(r.current.UsageKey(), site.Summary{Sign: e.Sign}, false)
	}
	return e
}

// signOfPaidFailure returns the name under which the failed try e, sent through a proxy that
// charges per request, is counted in gatewayapi.Usage.Rejections.
func signOfPaidFailure(e *Event, isSites bool) string {
	switch {
	case isSites:
		return e.Sign.Name
	case e.isVendorsLimit():
		return gatewayapi.VendorLimit
	case e.Fault.Vendor != nil:
		return gatewayapi.VendorError
	}
	return gatewayapi.NoResponse
}

// countOthers handles the tries that ran in parallel with the try whose result is used, and adds
// them to the usage and the log. If the try whose result is used has failed too, the other tries
// that were sent count against the Site's maxTries.
func (r *run) countOthers(result *tries.Result) {
	r.state.addDead(result.Dead)
	for _, controls := range result.Controls {
		r.req.Record.AddOwn(controls, r.req.Record.Tries()+1)
	}

	for _, t := range result.Others {
		var end gatewayapi.Ending
		if t.Status != 0 {
			end = r.countResponse(t)
		}

		switch {
		case t.Stopped == tries.Overtaken, t.Stopped == tries.Needless, t.Fault == nil && end.Result == gatewayapi.OK:
			end = gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeOvertaken}
		case t.Fault != nil:
			failed := Event{Fault: *t.Fault}
			r.state.assess(&failed)
			end = failedEnding(t, failed.cause)
		}

		switch {
		case !t.WasSent():
			r.state.tries.add(try{class: gatewayapi.NotSent})
		case result.Trip.Fault != nil:
			r.state.tries.add(try{class: gatewayapi.Open, charged: statedTries | countedTries})
		default:
			r.state.tries.add(try{class: gatewayapi.Open, charged: statedTries})
		}
		r.record(t, end)
	}
}

// record adds to the request's log entry how the try t has ended. A tunnel test, which only checks
// whether another exit reaches the site, is listed as a request of the gateway's own.
func (r *run) record(t *tries.RoundTrip, e gatewayapi.Ending) {
	record := &r.req.Record
	if isTunnelTest := t == r.last && t.Exit != r.req.LastTry; isTunnelTest {
		test := &requestlog.Series{}
		test.Add(requestlog.TestTunnel, t.Exit.Proxy().Name, e)
		record.AddOwn(test, record.Tries())
		return
	}
	record.AddTry(requestlog.Try{
		Proxy: t.Exit.Proxy(), Exit: t.Exit.ExitName(), Ending: e, Kind: t.Kind, Class: r.state.tries.last.class,
		Began: policy.Later(t.Began(), record.Arrived), Took: t.Took, RetryAfter: t.Summary.RetryAfter,
	})
}

// recordRule adds to the request's log entry the rule that has chosen the action a, after an event
// of the given kind.
func (r *run) recordRule(kind Kind, a *Action) {
	record := &r.req.Record
	if kind == Normal || kind == Rejected || kind == Judged { // the try was recorded before it had its class
		record.SetClass(r.state.tries.last.class)
	}

	switch {
	case a.Step == AwaitVerdict:
	case kind == Opened && a.Step == Relay, kind == Normal && record.HasSucceeded():
		// A success needs no explanation, and must cost no allocation.
	case a.Step.endsRequest():
		record.SetStopRule(string(a.Rule))
	default:
		record.AddNextRule(string(a.Rule))
	}
}

// noteRefusal tells the usage and the request's epx run if the proxy has refused the tunnel for the last
// try, which has failed with cause. A proxy that is only full does not count.
func (r *run) noteRefusal(cause *message.Failure) {
	f := r.last.Fault
	status := f.Status
	switch {
	case cause != failure.UpstreamRefused, f.Progress >= transport.Sent, f.Busy && !f.Unpaid:
		return
	case f.Unpaid:
		status = http.StatusPaymentRequired
	case f.SOCKS:
		status = 0
	}

	r.req.Tracked.RefusedByProxy(status)
	if r.state.Binding != Pinned {
		r.o.Usage.AddProxyRefusal(r.current.UsageKey(), status)
	}
}

// failedEnding describes how a failed try has ended, for the log of requests.
func failedEnding(t *tries.RoundTrip, cause *message.Failure) gatewayapi.Ending {
	switch {
	case t.Stopped == tries.ClientLeft:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft}
	case t.Status != 0 && t.Summary.Outcome == site.Normal:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeIncomplete}
	}
	return failure.Ending(cause)
}
