package tries

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// race is the set of concurrent tries that carry out one Plan. The first try runs on the goroutine
// of its request, so that a quick request costs only a timer.
type race struct {
	o     *Runner
	plan  Plan
	first RoundTrip
	// ctx is the context of the request.
	ctx context.Context //nolint:containedctx // a race lasts as long as its request
	// firstCtx is the context of the first try. It ends with ctx until unwatch is called.
	firstCtx    context.Context //nolint:containedctx // a race lasts as long as its request
	cancelFirst context.CancelFunc
	unwatch     func() bool
	// late is the timer that starts the supervisor when the first try is slow. It is nil once it
	// has done so.
	late clock.Timer
	// template is the request as it was before the first try.
	template message.Request
	// supervised waits for the supervisor and the tries that it has started.
	supervised sync.WaitGroup
	// changed wakes the supervisor.
	changed timing.Signal

	mu sync.Mutex
	// running has the tries that have not ended, the oldest first. The newest may still be waiting
	// for its exit.
	running []*RoundTrip
	result  Result
	// duplicates counts the tries that have sent the request after another try had sent it.
	duplicates int
	// rejections counts the tries that the site has rejected while another try of the same request
	// was running.
	rejections int
	// notBefore is the earliest time for another try.
	notBefore time.Time
}

// connected is called when the connection of t is open. It ends the tries that are still
// connecting, so that only one of them sends the request.
func (r *race) connected(t *RoundTrip) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if t.Stopped != NotStopped || t.Step != quality.Connecting {
		return
	}

	t.Timing.Connect = r.enterLocked(t, quality.Waiting)
	if t.duplicate {
		r.duplicates++
	}
	r.stopOthersLocked(t, quality.Connecting)
}

// responded is called when the head of the response to t has arrived, and returns the time of that
// arrival.
func (r *race) responded(t *RoundTrip) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.Timing.Wait = r.enterLocked(t, quality.Receiving)
	t.headStatus = t.Response.Status
	return t.entered[quality.Receiving]
}

func (r *race) holds(t *RoundTrip, body *responsebody.Held) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.held = body
}

// enterLocked moves the try t to the given step, and returns how long the previous step has taken.
func (r *race) enterLocked(t *RoundTrip, step quality.Step) time.Duration {
	t.entered[step] = r.o.Clock.Now()
	took := t.entered[step].Sub(t.entered[t.Step])
	t.Step = step
	return took
}

// stopOthersLocked ends all tries other than winner that have got no further than the step upTo.
func (r *race) stopOthersLocked(winner *RoundTrip, upTo quality.Step) {
	why := Overtaken
	for _, t := range r.running {
		if t == winner {
			why = Needless
		} else if t.Step <= upTo {
			t.stopLocked(why)
		}
	}
}

// finish is called after t has run. Unless t is the result of the race, finish gives back the exit
// of t.
func (r *race) finish(t *RoundTrip) {
	defer r.changed.Send()
	isResult := r.settle(t)
	switch {
	case !t.duplicate:
	case t.Step == quality.Connecting:
		r.plan.Exit.SecondTries().Refund()
	case t.Stopped != Overtaken:
		t.Exit.SecondTries().Ended(isResult && t.Fault == nil)
	}

	if isResult {
		return
	}

	t.Close()
	if t.Exit == nil {
		return
	}

	failed := t.Stopped == NotStopped && t.Fault != nil && t.Fault.Cause != transport.Withheld && !t.Exit.WasCut()
	isDead := failed && t.Fault.Progress == transport.Dialing
	var checks []*exits.Check
	var conclusion exits.Conclusion
	switch {
	case isDead && !t.Fault.IsBeforeProxy():
		conclusion.Blame = exits.BlameProxy
	case failed && !isDead, t.Stopped == Overtaken:
		checks = t.Exit.Report(&exits.Outcome{Kind: exits.Lost, Step: t.Step}).Checks
	}

	checks = append(checks, t.Exit.End(conclusion)...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.startChecksLocked(checks)
	if isDead {
		r.result.Dead = append(r.result.Dead, t.Exit)
	}
}

func (r *race) startChecksLocked(checks []*exits.Check) {
	if controls := r.o.Controls.Start(checks, &r.template); controls != nil {
		r.result.Controls = append(r.result.Controls, controls)
	}
}

// settle removes the try t from the running tries, and reports whether its response or fault is the
// result of the race.
func (r *race) settle(t *RoundTrip) (isResult bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	t.Took = r.o.Clock.Since(t.Began())
	switch isResult = r.endsRaceLocked(t); {
	case isResult:
		r.result.Trip = t
		r.stopOthersLocked(t, quality.Receiving)
	case t.Exit == nil:
		r.notBefore = r.o.Clock.Now().Add(quality.LeastSilence)
	default:
		r.result.Others = append(r.result.Others, t)
	}

	if !isResult && t.Response != nil {
		r.notBefore = r.o.Clock.Now().Add(max(quality.LeastSilence<<min(2*r.rejections, 4), t.Summary.RetryAfter))
		r.rejections++
		if t.Summary.Outcome == site.Normal { // a further try would get the same 404
			r.plan.Duplicates = 0
		}
	}
	r.running = slices.DeleteFunc(r.running, func(other *RoundTrip) bool { return other == t })
	return isResult
}

// endsRaceLocked reports whether the response or the fault of t becomes the result of the request's
// concurrent tries.
func (r *race) endsRaceLocked(t *RoundTrip) bool {
	if t.Exit == nil || t.Stopped == Overtaken || t.Stopped == Needless || r.result.Trip != nil {
		return false
	}

	isOlder := true
	for _, other := range r.running {
		isOlder = isOlder && other != t
		switch {
		case other == t, other.Stopped != NotStopped:
		case t.Fault != nil && (isOlder || other.Step > quality.Connecting):
			// The other try may still succeed.
			return false
		case isOlder && t.isError():
			// An error of the later try does not count. The site may be busy with the first try, or
			// the first try may have used up a single-use link.
			return false
		case isOlder && other.held != nil && other.headStatus != t.Status:
			// The statuses differ, so the first try has used up a single-use link, and its response
			// is the one that counts.
			return false
		}
	}
	return true
}
