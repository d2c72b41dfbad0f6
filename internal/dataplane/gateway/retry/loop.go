// Package retry sends a request until the client can have a response. loop.go has the only loop, and Decide (decide.go) is the pure
// function that says what follows each try, whether that has got a response or has failed. The package has no sockets and no locks.
// The client gets the interim responses of only one try, such as 103 Early Hints.
package retry

import (
	"context"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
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
	event := r.try(ctx)
	for {
		var next Action
		r.state, next = Decide(r.state, event)
		if next.Suspect != nil {
			r.last.Attempt.KeepIn = r.current.Suspect(next.Suspect)
		}
		if r.state.endsBriefEffort(&event, next.Step) {
			r.search.GiveUpHost(r.current, r.state.reach())
		}
		if next.Step == Relay {
			return r.relay(), nil
		}
		r.endTry(event, next)
		givesUp := next.Step == Replay || next.Step == LastResort || next.Step == Fail
		if givesUp && r.current != nil {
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
			event = r.awaitVerdict(ctx)
		default:
			event = r.tryAgain(ctx, next)
		}
	}
}

// endTry gives the exit of the last try back, unless that has happened already.
func (r *run) endTry(event Event, next Action) {
	t := r.current
	switch event.Kind {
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
	case Opened: // by a tunnel test
		r.last.Close()
		t.TunnelTestPassed()
	case NoExit, Normal, Judged:
	}
	r.req.FailedTries = r.state.failures.counted() + r.state.failures.ordinary
	if next.PassExit {
		r.search.Pass(t)
	}
	if next.MoveUp {
		r.search.MoveUp(t)
	}
	if next.MoveDown {
		r.search.MoveDown()
	}
}

func (r *run) awaitVerdict(ctx context.Context) Event {
	r.req.Client.Suspend()
	began := r.o.Clock.Now()
	deadline := policy.Later(r.state.Deadline, began.Add(r.o.DialTimeout))
	judgement := r.current.AwaitVerdict(ctx, deadline)
	r.req.Record.SetVerdict(judgement.Verdict)
	event := r.event(ctx, Judged)
	event.Judgement = judgement
	event.Took = r.last.Timing.Connect + r.last.Timing.Wait + event.Now.Sub(began)
	return event
}

func (r *run) tryAgain(ctx context.Context, next Action) Event {
	r.req.Client.Suspend()
	if next.Step == LastResort {
		r.search.UseLastResort()
	}
	if next.SameExits {
		r.search.ForgetFailures()
	}
	if next.AwaitFirstPage {
		r.search.AwaitFirstPage(ctx)
	}
	r.search.Pause(ctx, next.NotBefore)
	if r.clientLeft(ctx) {
		return Event{Kind: NoExit, Refusal: failure.NothingFree, ClientLeft: true}
	}
	return r.try(ctx)
}
