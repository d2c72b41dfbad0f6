// Package retry sends a request until the client can have a response. loop.go has the only loop,
// and Decide (decide.go) is the pure function that says what follows each try, whether that try has
// got a response or has failed. A request's State (state.go) has what the rules remember.
// The package has no sockets and no locks. The client gets the
// interim responses of only one try, such as 103 Early Hints.
package retry

import (
	"context"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// Options configure a Stage. All are required.
type Options struct {
	Exits    *exits.Manager
	Tries    *tries.Runner
	Controls *control.Sender
	Usage    *accounting.Usage
	Bodies   *requestbody.Store
	// DialTimeout limits one try to open a tunnel, as in Request.
	DialTimeout time.Duration
	// CheckAfter is the shortest time without a response after which a control request checks the
	// try's exit, as in tries.Plan.
	CheckAfter time.Duration
	Clock      clock.Clock
}

// Stage is the last stage of the pipeline. It sends each request through an exit, and retries it
// until the client can have a response.
type Stage struct{ o Options }

// New returns the stage.
func New(o Options) *Stage { return &Stage{o} }

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	r := newRun(&s.o, req)
	defer r.dropWithheld()

	event := r.try(ctx)
	for {
		next := r.decide(&event)
		if next.Suspect != nil {
			r.last.Attempt.KeepIn = event.Pool
		}
		if r.state.endsBriefEffort(&event, next.Step) {
			r.search.GiveUpHost(r.current, r.state.reach())
		}

		if next.Step.endsRequest() {
			r.endLateTries(event.Kind)
			r.settleDoubt()
		}

		if next.Step == Relay {
			r.recordRule(event.Kind, &next)
			return r.relay(next.Conclusion), nil
		}

		r.endTry(event.Kind, next.Cause, next.Conclusion)
		r.recordRule(event.Kind, &next)
		if next.Step.endsRequest() || next.Rule == retryLastResort {
			r.search.GiveBack(r.current)
		}
		if next.Rule == retryProxyOutage {
			r.search.Excuse()
		}

		switch next.Step {
		case Replay:
			req.Record.StopWaiting(s.o.Clock.Now())
			r.releaseBody()
			return r.replay(), nil
		case Fail:
			r.releaseBody()
			return nil, next.Response
		case AwaitVerdict:
			event = r.awaitVerdict(ctx)
		case AwaitFirstPage:
			r.awaitFirstPage(ctx)
			fallthrough
		default:
			event = r.tryAgain(ctx, next.NotBefore)
		}
	}
}

// decide applies Decide to the request's state. It is a function of its own, because the copies of
// the state would otherwise stay on the stack during a dial, which would then need 32 KiB instead
// of 16. Growing the stack costs a new tunnel 6% of its CPU time.
//
//go:noinline
func (r *run) decide(event *Event) (next Action) {
	r.state, next = Decide(r.state, *event)
	return next
}

// endTry ends the last try and releases its exit, if kind is a kind of event after which the try is
// still open. If the try has failed, cause is the error that is recorded for it.
func (r *run) endTry(kind Kind, cause *message.Failure, c exits.Conclusion) {
	r.req.FailedTries = r.state.tries.used(failedTries) + r.state.outage.tries
	switch kind {
	case Failed, BrokenOff:
		r.last.Close()
		r.record(r.last, failedEnding(r.last, cause))
		r.noteRefusal(cause)
	case Rejected:
		r.withhold()
	case Opened: // the try only tested whether an exit reaches the site
		r.last.Close()
		r.record(r.last, gatewayapi.Ending{Result: gatewayapi.Relayed})
	default:
		return
	}
	r.startChecks(r.current.End(c), r.req.Record.Tries())
}

func (r *run) awaitVerdict(ctx context.Context) Event {
	r.req.Client.Suspend()
	began := r.o.Clock.Now()
	explanation, assessment := r.current.AwaitVerdict(ctx, policy.Later(r.state.Deadline, began.Add(r.o.DialTimeout)))
	r.req.Record.SetVerdict(&explanation.Diagnosis)

	event := r.event(ctx, Judged)
	event.Explanation = explanation
	event.Assessment = assessment
	event.Took = r.last.Timing.Connect + r.last.Timing.Wait + event.Now.Sub(began)
	return event
}

func (r *run) awaitFirstPage(ctx context.Context) {
	r.req.Client.Suspend()
	rule := retryBriefly
	if r.search.AwaitFirstPage(ctx) { // the exits that this request has tried were not to blame
		rule, r.state.need.Exclusions = retryHostServes, exits.Exclusions{}
	}
	r.req.Record.AddNextRule(string(rule))
}

func (r *run) tryAgain(ctx context.Context, notBefore time.Time) Event {
	r.req.Client.Suspend()
	r.search.Pause(ctx, notBefore, r.state.outage.waitCause())
	if r.clientLeft(ctx) {
		return Event{Kind: NoExit, Refusal: failure.NothingFree, ClientLeft: true}
	}
	return r.try(ctx)
}
