package providerhealth

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// spanCheck is the name of the tracing span for one check of one provider.
const spanCheck = "providerhealth.check"

// maxRevisions limits how many configuration revisions of one provider may have a running Checker
// at the same time. It is above 1 so that a corrected configuration is checked while the old
// Checker still hangs. The limit keeps repeated edits from piling up Checkers.
const maxRevisions = 3

// startedCheck identifies a check that has been started.
type startedCheck struct {
	// number is a sequence number. A later check has a higher number.
	number uint64
	// done is the callback that Options.OnCheck returned for this check's results. It may be nil.
	done func([]provider.TargetStatus)
}

// answer is the outcome of one check.
type answer struct {
	handle   registry.Handle
	check    startedCheck
	statuses []provider.TargetStatus // already sanitized by cleaned
	// late means that the Checker has not returned in time, panicked that it panicked, and
	// unsupported that the provider has no Checker.
	late, panicked, unsupported bool
}

// flights tracks the running Checkers.
type flights struct {
	mu      sync.Mutex
	running map[string]map[clientKey]*flight // by provider name
	started uint64
}

// clientKey identifies a provider client together with its configuration revision. Reverting to an
// earlier revision creates a new client, and therefore a different key.
type clientKey struct {
	revision string
	provider provider.Provider
}

func clientKeyOf(h registry.Handle) clientKey { return clientKey{h.Revision, h.Provider} }

// flight is one running Checker.
type flight struct {
	check startedCheck
	late  bool
}

// start registers a new check and calls begin, unless this revision of the provider is already
// being checked or maxRevisions checks are running. If no check is started, late reports whether
// the provider should be treated as timed out.
func (f *flights) start(
	h registry.Handle, begin func() func([]provider.TargetStatus),
) (check startedCheck, started, late bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	ofEntry := f.running[h.Name]
	if fl, ok := ofEntry[clientKeyOf(h)]; ok {
		return fl.check, false, fl.late
	}
	if len(ofEntry) >= maxRevisions {
		// too many older checks are still running, so this revision gets none
		return startedCheck{number: f.started}, false, true
	}

	if ofEntry == nil {
		ofEntry = map[clientKey]*flight{}
		f.running[h.Name] = ofEntry
	}

	f.started++
	fl := &flight{check: startedCheck{number: f.started, done: begin()}}
	ofEntry[clientKeyOf(h)] = fl
	return fl.check, true, false
}

func (f *flights) giveUp(h registry.Handle) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running[h.Name][clientKeyOf(h)].late = true
}

func (f *flights) end(h registry.Handle) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.running[h.Name], clientKeyOf(h))
	if len(f.running[h.Name]) == 0 {
		delete(f.running, h.Name)
	}
}

// check runs one Checker and delivers its result, or a timeout result after Options.Timeout. It
// blocks until the Checker has returned, even after the timeout.
func (m *Monitor) check(ctx context.Context, h registry.Handle, started startedCheck, c provider.Checker) {
	// The Checker gets a slightly earlier deadline, so that it has time to report which of its
	// backends did not respond.
	grace := min(m.o.Timeout/5, 2*time.Second)
	checking, cancel := context.WithTimeout(ctx, m.o.Timeout-grace)
	defer cancel()

	checking, span := tracing.Start(checking, spanCheck,
		attribute.String("provider.name", h.Name), attribute.String("provider.type", h.Type))
	defer span.End() // a no-op if finish has already ended the span

	answers := make(chan answer, 1)
	go func() { answers <- m.ask(checking, h, c) }()
	a, returned := within(checking, answers)
	if !returned { // that time begins only now, or a pause of this process could end both at once
		reporting, cancelReporting := context.WithTimeout(ctx, grace)
		defer cancelReporting()
		a, returned = within(reporting, answers)
	}

	if returned {
		m.flights.end(h)
	} else {
		a = answer{handle: h, late: true}
		m.flights.giveUp(h)
	}

	a.check = started
	if ctx.Err() == nil { // a check that the shutdown interrupted says nothing about the backend
		finish(span, a)
	}
	m.deliver(ctx, a)
	if !returned {
		<-answers
		m.flights.end(h) // only now may this revision be checked again
	}
}

// within waits for a result until ctx ends. ok is false if no result has arrived by then.
func within(ctx context.Context, answers <-chan answer) (a answer, ok bool) {
	select {
	case a = <-answers:
		return a, true
	case <-ctx.Done():
	}

	select { // prefer the result if it arrived just as ctx ended
	case a = <-answers:
		return a, true
	default:
		return answer{}, false
	}
}

// deliver sends a result to the loop in Start, or drops the result if ctx has ended.
func (m *Monitor) deliver(ctx context.Context, a answer) {
	select {
	case m.answers <- a:
	case <-ctx.Done():
	}
}

// ask calls the Checker, sanitizes its results and recovers from a panic.
func (m *Monitor) ask(ctx context.Context, h registry.Handle, c provider.Checker) (a answer) {
	defer func() {
		if v := recover(); v != nil {
			ctrl.LoggerFrom(ctx).Error(fmt.Errorf("%s", described(v)), "a provider's check panicked",
				"provider", h.Name, "type", h.Type, "stack", string(debug.Stack()))
			a = answer{handle: h, panicked: true}
		}
	}()
	return answer{handle: h, statuses: cleaned(c.Check(ctx), m.o.Secrets)}
}

// described describes a panic value for the log. For anything but a runtime error it returns only
// the type, because the value may contain a secret.
func described(v any) string {
	if err, ok := v.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T", v)
}

// finish ends the span of a check.
func finish(span trace.Span, a answer) {
	ready := 0
	for _, s := range a.statuses {
		if s.Ready {
			ready++
		}
	}

	span.SetAttributes(attribute.Int("provider.targets", len(a.statuses)),
		attribute.Int("provider.targets.ready", ready))
	switch {
	case a.late:
		span.SetStatus(codes.Error, "the check did not return")
	case a.panicked:
		span.SetStatus(codes.Error, "the check panicked")
	case ready < len(a.statuses):
		span.SetStatus(codes.Error,
			fmt.Sprintf("%d of %d backends are not ready", len(a.statuses)-ready, len(a.statuses)))
	}
	span.End()
}
