// Package retry sends a request until the client can have a response. loop.go has the only loop, and Decide (decide.go) is the pure
// function that says what follows each try, whether that has got a response or has failed. The package has no sockets and no locks.
// The client gets the interim responses of only one try, such as 103 Early Hints.
package retry

import (
	"context"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// Options configure a Stage. All are required.
type Options struct {
	Exits    *exits.Manager
	Tries    *tries.Runner
	Controls *control.Sender
	Usage    *accounting.Usage
	Bodies   *requestbody.Store
	// DialTimeout is as in Request.
	DialTimeout time.Duration
	Clock       clock.Clock
}

// Stage is the last stage of the pipeline.
type Stage struct{ o Options }

// New returns the stage.
func New(o Options) *Stage { return &Stage{o} }

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	r := newRun(&s.o, req)
	outcome := r.try(ctx)
	for {
		var next Action
		r.state, next = Decide(r.state, outcome)
		if next.Suspect != nil {
			r.last.Attempt.KeepIn = r.current.Suspect(next.Suspect)
		}
		if next.Step == Relay {
			return r.relay(), nil
		}
		r.endTry(outcome, next)
		if r.current != nil && (next.Step == Replay || next.Step == LastResort || next.Step == Fail) {
			r.current.GiveBack()
		}
		switch next.Step {
		case Replay:
			r.releaseBody()
			return r.replay(), nil
		case Fail:
			r.releaseBody()
			return nil, next.Response
		case AwaitVerdict:
			outcome = r.awaitVerdict(ctx)
		default:
			outcome = r.tryAgain(ctx, next)
		}
	}
}

// endTry gives the exit of the last try back, unless that has happened already.
func (r *run) endTry(outcome Outcome, next Action) {
	t := r.current
	switch outcome.Kind {
	case Failed, BrokenOff:
		r.last.Close()
		r.record(r.last, failedEnding(r.last, next.Cause))
		if next.Suspect != nil {
			r.o.Controls.Start(t.End(), r.req.Request)
		} else {
			t.Fail(next.Blame)
		}
	case Rejected:
		r.withhold()
		r.o.Controls.Start(t.End(), r.req.Request)
	case Opened: // by a scout
		r.last.Close()
		t.Scouted()
	case NoExit, Normal, Judged:
	}
	r.req.FailedTries = r.state.failures.counted() + r.state.failures.ordinary
	if next.MoveUp {
		r.search.MoveUp(t)
	}
}

func (r *run) awaitVerdict(ctx context.Context) Outcome {
	r.req.Client.Suspend()
	began := r.o.Clock.Now()
	deadline := policy.Later(r.state.Deadline, began.Add(r.o.DialTimeout))
	judgement := r.current.AwaitVerdict(ctx, deadline)
	r.req.Record.SetVerdict(judgement.Verdict)
	outcome := r.outcome(ctx, Judged)
	outcome.Judgement = judgement
	outcome.Took = r.last.Timing.Connect + r.last.Timing.Wait + outcome.Now.Sub(began)
	return outcome
}

func (r *run) tryAgain(ctx context.Context, next Action) Outcome {
	r.req.Client.Suspend()
	if next.Step == LastResort {
		r.search.UseLastResort()
	}
	if next.SameExits {
		r.search.ForgetFailures()
	}
	r.search.Pause(ctx, next.NotBefore)
	if r.clientLeft(ctx) {
		return Outcome{Kind: NoExit, Refusal: failure.NothingFree, ClientLeft: true}
	}
	return r.try(ctx)
}
