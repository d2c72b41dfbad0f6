// Package tries carries out the tries of a request. A RoundTrip (round_trip.go) owns the exit, the
// connection, the response and the cancellation of one try. A race (race.go) starts a second try
// while a slow try is still running, and keeps the try that ends first. The pure function advise
// (advise.go) decides when to start it.
package tries

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// RoundTrip is the network side of an exits.Try: it sends the request, and holds the response or
// the fault. Its exported fields are final once Runner.Run has returned.
type RoundTrip struct {
	Exit    *exits.Try
	Kind    gatewayapi.TryKind
	Attempt transport.Attempt

	// Either Response or Fault is set. Summary and Status describe an inspected response, even if
	// its body has then broken off.
	Response *message.Response
	Fault    *transport.Fault
	Summary  site.Summary
	Status   int
	Timing   quality.Timing
	// Took is the time from Began until the client could get the response, or the try failed.
	Took time.Duration
	// Unfinished says that the body was held back from the client, and that the hold ended before
	// the body was complete.
	Unfinished bool

	race    *race
	request *message.Request
	cancel  context.CancelFunc

	// The mutex of the race guards the remaining fields.

	// Step is how far the try has got.
	Step quality.Step
	// Stopped is why the race has ended the try.
	Stopped Stop
	// entered has the time at which each step began.
	entered [quality.Receiving + 1]time.Time
	// duplicate says that another try had sent the request when this try began.
	duplicate bool
	// checked says that a control request has been sent through the try's exit, because the try has
	// had no response for too long.
	checked bool
	// held is nil unless the body is held back from the client.
	held *responsebody.Held
	// headStatus is the status of the response.
	headStatus int
}

// Stop is the reason for which one of the concurrent tries of a request was ended early.
type Stop uint8

// These are the reasons for which one of the concurrent tries of a request is ended early.
const (
	NotStopped Stop = iota
	// Overtaken means that the try was stopped because a later try of the same request was quicker.
	Overtaken
	// Needless means that the try was stopped because an earlier try of the same request was quicker.
	Needless
	ClientLeft
	// Cancelled means that the try was given up, or that the context of the request has ended.
	Cancelled
)

// run blocks until the client could get the response, or the try has failed.
func (t *RoundTrip) run(ctx context.Context) {
	o, plan := t.race.o, &t.race.plan
	t.Attempt.Connected = func() { t.race.connected(t) }
	order := send.Order{
		Reason:  plan.Reason,
		Request: t.request,
		Exit:    t.Exit,
		Attempt: &t.Attempt,
		Page:    t.request.Path,
		Overlap: plan.Overlap,

		MayResend: plan.MayResend && !t.duplicate,
	}
	if t.duplicate {
		order.Reason = plan.Reason.Beside()
	}

	t.Response, t.Fault = o.Sender.Send(ctx, order)
	t.Timing.Reused = t.Attempt.Reused
	if t.Fault != nil || !plan.Inspected {
		return
	}

	now := t.race.responded(t)
	o.Silence.Responded(t.site(), now)
	t.Status = t.Response.Status
	t.summarize(now)
	if t.Summary.Outcome != site.Normal || t.Response.Tunnel != nil {
		return
	}

	if plan.Repeatable && (t.hold(now) != nil || t.checkUnframed() != nil) {
		t.Close()
		t.Fault = &transport.Fault{Cause: transport.Closed, Progress: transport.Sent}
		return
	}

	if t.held != nil && t.Timing.Size < site.BodyLimit {
		// Classify the response again. A short body is held only if it arrived too slowly for the
		// classification rules to see it.
		t.summarize(now)
	}
	checked := t.Exit.Site().CheckExpected(t.Summary, t.request, &t.Response.Head, func() message.Prefix {
		return t.page(now)
	})
	t.Summary = o.Controls.Review(control.Response{
		Response: t.Response, Try: t.Exit, Request: t.request, ByRules: t.Summary, Checked: checked,
	})
}

func (t *RoundTrip) summarize(now time.Time) {
	t.Summary = control.Summarize(t.Exit, &t.Attempt, t.request, t.Response, now)
	t.Summary.Unmirrored = t.Attempt.Unmirrored()
}

// page returns as much of the body as can be held in memory. A page that will not be fetched again is
// held too, because it must still be checked against what its Site expects, and marked with the result.
func (t *RoundTrip) page(began time.Time) message.Prefix {
	if !t.race.plan.Repeatable {
		_ = t.hold(began) // the client gets the body as far as it has come, and then the error
	}
	return t.arrived()
}

// arrived returns the part of the body that is in memory after its hold.
func (t *RoundTrip) arrived() message.Prefix {
	if t.held != nil {
		return t.Response.Peek(responsebody.MaxSize)
	}
	return t.Response.Peek(site.BodyLimit)
}

// hold keeps the body from the client for as long as it may, and returns an error if it breaks off
// meanwhile. A body that is passed on without a hold is not timed, because it may be a stream.
func (t *RoundTrip) hold(began time.Time) error {
	o, resp := t.race.o, t.Response
	var peeked int64
	if resp.Length <= site.BodyLimit { // a short body needs no goroutine, and keeps its framing
		prefix := resp.Peek(site.BodyLimit)
		peeked = int64(len(prefix.Content))
		if prefix.Complete || prefix.Err != nil {
			t.received(peeked, began)
			return prefix.Err
		}
	}

	if !t.race.plan.Holds {
		return nil
	}

	var timeout <-chan time.Time
	switch responsebody.TreatmentOf(t.request, &resp.Head) {
	case responsebody.Pass:
		return nil
	case responsebody.HoldJoined:
		if !exits.FeeOf(t.Exit).Applies() { // package resume holds the body, unless the proxy charges per request
			return nil
		}
	case responsebody.HoldBriefly:
		if peeked < site.BodyLimit { // Peek has waited that long already
			return nil
		}
		timer := o.Clock.NewTimer(responsebody.BriefHold - o.Clock.Since(began))
		defer timer.Stop()
		timeout = timer.C()
	case responsebody.HoldWhole: // the race's supervisor releases the body
	}

	held := o.Bodies.Hold(t.source(began, peeked))
	t.race.holds(t, held)

	select {
	case <-held.Over():
		t.received(held.Transfer().Size, began)
		t.Unfinished = !held.IsComplete()
	case <-timeout:
	}
	return held.Err()
}

// KeepLarge returns the response in memory, if its body exceeds site.BodyLimit, arrives quickly, and
// fits into the memory for held responses. Otherwise it returns nil. The caller must close both the
// result's body and t.
func (t *RoundTrip) KeepLarge() *message.Response {
	o, resp := t.race.o, t.Response
	isLarge := len(resp.Peek(site.BodyLimit).Content) >= site.BodyLimit
	if !isLarge || resp.Length > responsebody.MaxSize || !t.race.plan.Holds {
		return nil
	}

	held := t.held
	if held == nil {
		held = o.Bodies.Hold(t.source(o.Clock.Now(), 0))
	}
	timer := o.Clock.NewTimer(responsebody.BriefHold)
	defer timer.Stop()
	select {
	case <-held.Over():
	case <-timer.C():
	}
	if !held.IsComplete() {
		return nil
	}

	kept := &message.Response{Head: resp.Clone(), Body: held}
	held.Detach()
	t.Response = nil
	return kept
}

func (t *RoundTrip) source(began time.Time, peeked int64) responsebody.Source {
	return responsebody.Source{
		Response: t.Response, Began: began, Peeked: peeked, Principal: t.race.plan.Principal,
		Client: t.request.Client, Interrupt: t.cancel,
	}
}

func (t *RoundTrip) received(size int64, began time.Time) {
	t.Timing.Size = size
	t.Timing.Receive = t.race.o.Clock.Since(began)
}

// Began returns when the try got its exit. It is zero for a try that has failed before it was run.
func (t *RoundTrip) Began() time.Time { return t.entered[quality.Connecting] }

// WasSent reports whether t has got as far as sending its request.
func (t *RoundTrip) WasSent() bool { return t.Step > quality.Connecting }

// Close closes the response, if there is one. The exit must still be given back.
func (t *RoundTrip) Close() {
	if t.Response != nil {
		t.Response.Body.Close()
		t.Response = nil
	}

	if t.race == nil { // the try has failed before it was run
		return
	}

	t.cancel()
	if t == &t.race.first {
		t.race.unwatch()
	}
}

// stopLocked makes the try fail. If it has not sent the request yet, it never will.
func (t *RoundTrip) stopLocked(why Stop) {
	if t.Stopped != NotStopped {
		return
	}
	t.Stopped = why
	t.cancel()
	if t.Exit != nil {
		t.Exit.Cut()
	}
}

// isError reports whether the response is a rejection, is doubted, or is any other 4xx or 5xx.
func (t *RoundTrip) isError() bool {
	return t.Summary.Outcome != site.Normal || t.Summary.IsWorthRetry || t.Status >= http.StatusBadRequest
}
