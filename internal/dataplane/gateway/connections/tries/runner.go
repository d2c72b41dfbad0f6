package tries

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/silence"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// Runner sends the tries of a request, and starts parallel tries while an earlier one is slow. All
// its exported fields are required.
type Runner struct {
	Sender   *send.Sender
	Controls *control.Sender
	Bodies   *responsebody.Store
	Silence  *silence.Table
	Clock    clock.WithDelayedExecution
	Log      logr.Logger

	unused sync.Pool
}

// Plan says how a request is sent.
type Plan struct {
	Request   *message.Request
	Principal string
	Reason    send.Reason
	// Arrived is when the client has begun to wait.
	Arrived time.Time
	// Exit is the exit of the first try.
	Exit *exits.Try
	// Exits provides the exits of second tries.
	Exits ExitSource
	// Attempt has the timeouts and other settings that all tries share. Its Route is not set.
	Attempt transport.Attempt

	// Inspected says that the gateway classifies the response, for example as a page or a block.
	Inspected bool
	// ExpectsResponse says that the request is inspected, and is not meant to stay open as a long poll is.
	ExpectsResponse bool
	// CheckAfter is the shortest time without a response after which a control request checks the
	// try's exit. It is 0 if the exit is never checked for that reason.
	CheckAfter time.Duration
	// Repeatable says that the request is sent again if a short body breaks off.
	Repeatable bool
	// MayResend is as in send.Order. It applies only to a try that is the first to send the request.
	MayResend bool
	// Holds says that longer bodies are held back too, so that the request can be sent again if
	// they break off.
	Holds bool
	// Races allows second tries, which run while an earlier try is still running.
	Races bool
	// Duplicates is how many second tries may send the request after another try has sent it.
	Duplicates int
	// Overlap says when a second try may send the request while another try is at the site.
	Overlap ownership.Overlap
	// MayGiveUp allows aborting a try that still has no response, or whose held body has stopped
	// arriving, after all the parallel tries of its request have ended.
	MayGiveUp bool
	// WasCut says that an earlier try of the request has been cut. Another silent try is then cut
	// only if the proxy is flaky, because the page is otherwise the likelier cause.
	WasCut bool
}

// ExitSource provides the exits of second tries. It is safe for one call at a time, from any
// goroutine.
type ExitSource interface {
	// AcquireSecond returns the exit for a try beside the running tries, or nil. It can block while
	// the try is queued. dead is Result.Dead so far.
	AcquireSecond(ctx context.Context, beside, dead []*exits.Try) *exits.Try
}

// Result is the outcome of the concurrent tries of one request, as Runner.Run returns it.
type Result struct {
	// Trip is the try whose response or fault counts. The caller must close it, and give its exit
	// back.
	Trip *RoundTrip
	// Others are the remaining tries, which have ended already.
	Others []*RoundTrip
	// Dead has the tries in Others whose proxies have accepted no connection.
	Dead []*exits.Try
	// Controls lists the control requests that silent tries and those in Others have caused.
	Controls []*requestlog.Series
}

// WasSent reports whether any try has sent the request.
func (r Result) WasSent() bool {
	return r.Trip.WasSent() || slices.ContainsFunc(r.Others, (*RoundTrip).WasSent)
}

// Run blocks until one try has a response that the client could get, or until no try is worth
// waiting for. It returns soon after ctx ends.
func (o *Runner) Run(ctx context.Context, plan *Plan) Result {
	r := o.newRace(ctx, plan)
	r.supervised.Add(1)
	if r.late == nil {
		// The supervisor runs on a new goroutine, because a fake clock holds its own lock during
		// the callback.
		r.late = o.Clock.AfterFunc(quality.LeastSilence, func() { go (&supervisor{race: r}).run(r.ctx) })
	} else {
		r.late.Reset(quality.LeastSilence)
	}

	r.first.run(r.firstCtx)
	r.finish(&r.first)
	if r.late.Stop() {
		r.supervised.Done()
	} else {
		r.supervised.Wait()
		r.late = nil
	}

	if t := r.result.Trip; !t.duplicate {
		plan.Request.Inform = t.request.Inform // the client gets the interim responses of one try
	}
	return r.result
}

// newRace reuses a race whose first try was quick, with its timer and its context. Making both
// again would take a tenth of the CPU time of a small page.
func (o *Runner) newRace(ctx context.Context, plan *Plan) *race {
	r, _ := o.unused.Get().(*race)
	if r == nil {
		r = &race{o: o, changed: timing.NewSignal()}
		r.firstCtx, r.cancelFirst = context.WithCancel(context.WithoutCancel(ctx))
	}

	r.ctx = ctx
	r.unwatch = context.AfterFunc(ctx, r.cancelFirst)
	if ctx.Err() != nil { // AfterFunc runs too late to keep the request from being sent
		r.cancelFirst()
	}
	r.plan = *plan
	r.template = *plan.Request
	r.first = RoundTrip{Exit: plan.Exit, Attempt: plan.Attempt, race: r, request: plan.Request, cancel: r.cancelFirst}
	r.first.entered[quality.Connecting] = o.Clock.Now()
	r.running = append(r.running, &r.first)
	return r
}

// Release lets the race of t be reused. It is called after the receiver of the response has closed
// its body, or after a tunnel has been opened. t must not be used afterwards.
func (t *RoundTrip) Release() {
	r := t.race
	if intact := r.unwatch() && r.firstCtx.Err() == nil; !intact || r.late == nil {
		t.cancel()
		return
	}

	r.plan = Plan{}
	r.template = message.Request{}
	r.result = Result{}
	r.first = RoundTrip{}
	r.o.unused.Put(r)
}
