package tries

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxSecondTries bounds the tries that one race starts while an earlier try of the same request is
// still running, whether or not they get as far as the site.
const maxSecondTries = 8

// supervisor watches a race (the concurrent tries of one request) that has lasted longer than
// quality.LeastSilence, and carries out what the function advise decides.
type supervisor struct {
	*race
	// started counts the second tries that have got an exit. The mutex of the race guards it.
	started int
}

// run supervises the concurrent tries of the request, and returns once one of them has become the
// result.
func (s *supervisor) run(ctx context.Context) {
	defer s.supervised.Done()
	for ctx.Err() == nil && s.review(ctx) {
		timing.Wait(ctx, s.o.Clock, s.changed, s.o.Clock.Now().Add(timing.Recheck))
	}
	if ctx.Err() != nil {
		// Stop the tries explicitly, because the opening of a tunnel does not end with the context.
		s.abandon()
	}
}

// review asks advise what to do next and does it. It reports whether there may be more to do.
func (s *supervisor) review(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	live := slices.DeleteFunc(slices.Clone(s.running), func(t *RoundTrip) bool {
		return t.Exit == nil || t.Stopped != NotStopped
	})
	switch {
	case s.result.Trip != nil, len(live) == 0:
		return false
	case !s.plan.Inspected && (!s.plan.Races || live[0].Step > quality.Connecting):
		return false
	case s.plan.Inspected && s.template.Client.Left():
		s.abandonLocked()
		return false
	}

	now := s.o.Clock.Now()
	current := s.situationLocked(live, now)
	s.noteSilence(live[0], current.Overdue, now)
	next := advise(current)
	awaitsExit := s.running[len(s.running)-1].Exit == nil
	switch newest := live[len(live)-1]; {
	case next.action == release:
		live[next.try].held.Release()
	case next.action == checkExit:
		live[next.try].checked = true
		s.startChecksLocked(live[next.try].Exit.Overdue())
	case next.action == giveUp:
		newest.stopLocked(Cancelled)
	case next.action == keepWaiting, awaitsExit, now.Before(s.notBefore):
	case next.action == connect, s.plan.Exit.SecondTries().Allow(newest.entered[quality.Connecting]):
		s.startLocked(ctx, live, next.action)
	}
	return true
}

func (s *supervisor) situationLocked(live []*RoundTrip, now time.Time) situation {
	mayConnect := s.plan.Races && s.started < maxSecondTries
	found := situation{
		Expectation: s.plan.Exit.SecondTries().Expectation(), holdTime: s.o.Bodies.Timeouts.HoldTime(s.plan.Principal),
		waited: now.Sub(s.plan.Arrived), mayConnect: mayConnect,
		mayDuplicate: mayConnect && s.duplicates < s.plan.Duplicates, mayGiveUp: s.plan.MayGiveUp,
		overlap: s.plan.Overlap, checkAfter: s.plan.CheckAfter,
	}
	if s.plan.WasCut && !found.Flaky {
		found.mayGiveUp = false
	}

	for _, t := range live {
		p := progress{
			step:    t.Step,
			age:     now.Sub(t.entered[quality.Connecting]),
			inStep:  now.Sub(t.entered[t.Step]),
			checked: t.checked,
			held:    t.held != nil,
		}
		if p.held {
			p.body = t.held.Transfer()
		}
		found.running = append(found.running, p)
	}
	return found
}

func (s *supervisor) abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.abandonLocked()
}

// abandonLocked ends all tries, because nobody would read their responses.
func (s *supervisor) abandonLocked() {
	why := Cancelled
	if s.plan.Inspected && s.template.Client.Left() {
		why = ClientLeft
	}

	for _, t := range s.running {
		if t.held != nil && why == ClientLeft {
			s.o.Bodies.Timeouts.ClientLeft(s.plan.Principal, s.o.Clock.Since(s.plan.Arrived))
		}
		t.stopLocked(why)
	}
}

func (s *supervisor) startLocked(ctx context.Context, live []*RoundTrip, why action) {
	ctx, cancel := context.WithCancel(ctx)
	t := &RoundTrip{
		Kind:      gatewayapi.SecondTry,
		Attempt:   s.plan.Attempt,
		race:      s.race,
		request:   new(s.template),
		cancel:    cancel,
		duplicate: why == duplicate,
	}
	if t.duplicate {
		// Interim responses and the flow-control window belong to the try that has sent the request
		// first.
		t.request.Inform = nil
		t.request.Window = nil
	}

	var beside []*exits.Try
	for _, other := range live {
		beside = append(beside, other.Exit)
	}
	s.running = append(s.running, t)
	dead := slices.Clone(s.result.Dead)
	s.supervised.Go(func() { s.runSecond(ctx, t, beside, dead) })
}

func (s *supervisor) runSecond(ctx context.Context, t *RoundTrip, beside, dead []*exits.Try) {
	defer s.finish(t)
	defer failure.Recover(s.o.Log, "a second try")

	t.Fault = &transport.Fault{Progress: transport.Sent} // This fault remains if the try panics.
	exit := s.plan.Exits.AcquireSecond(ctx, beside, dead)
	if exit != nil && s.admit(t, exit) {
		// If a running try has the same exit, reuse no connection, because that exit's HTTP/2
		// connection may be the silent connection.
		t.Attempt.Reuse = !slices.ContainsFunc(beside, exit.SharesExit)
		t.run(ctx)
	} else if exit != nil {
		exit.End(exits.Conclusion{}) // nothing was sent, so no control request follows
	}
}

// admit gives t its exit, and reports false if t is not needed any more.
func (s *supervisor) admit(t *RoundTrip, exit *exits.Try) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if t.Stopped != NotStopped {
		return false
	}

	s.started++
	t.Exit = exit
	t.entered[quality.Connecting] = s.o.Clock.Now()
	return true
}
