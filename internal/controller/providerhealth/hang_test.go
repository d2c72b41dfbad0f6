package providerhealth_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/providerhealth"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// One provider has 50 backends, of which 20 hang. Its Checker respects the deadline and reports
// them, as the kvm provider's Checker does.
func TestHangingBackendsTimeOutWhileTheOthersAreReady(t *testing.T) {
	t.Parallel()
	// From this timeout on, a Checker has two seconds to return after its deadline, as it has by
	// default.
	const timeout = 10 * time.Second
	x := newRig(t, func(_ *rig, o *providerhealth.Options) { o.Timeout = timeout })
	b := &backend{}
	b.does(func(ctx context.Context) (out []provider.TargetStatus) {
		if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > timeout {
			t.Errorf("the check has the deadline %s, and a round may take %s", deadline, timeout)
		}

		<-ctx.Done() // the 20 hanging backends use up the whole deadline
		for i, name := range hosts(50) {
			if i < 20 {
				out = append(out, down(name, provider.CheckTimeout, "it has not answered"))
			} else {
				out = append(out, up(name))
			}
		}
		return out
	})

	x.entry("kvm", "1", b)
	x.start(t.Context())
	obj := x.shows("kvm", "False Timeout 30/50")
	want := "20 of 50 backends are not ready: Timeout (20): host-000, host-001, host-002, host-003, host-004 and 15 more"
	if c := condition(t, obj, v1alpha1.ConditionReady); c.Message != want {
		t.Errorf("message: %q", c.Message)
	}

	for i, target := range obj.Status.Targets {
		if target.Ready != (i >= 20) || !target.Ready && target.Reason != provider.CheckTimeout {
			t.Errorf("target: %+v", target)
		}
	}
}

// Of 50 providers, 20 have a Checker that ignores its context and blocks until the test releases it.
func TestHangingProvidersTimeOutWithoutLeakingGoroutines(t *testing.T) { // not parallel, because it counts goroutines
	x := newRig(t)
	release := make(chan struct{})
	free := func() { close(release) }
	defer func() { free() }()
	backends := make([]*backend, 50)
	for i := range backends {
		backends[i] = newBackend(up("a"))
		x.entry(fmt.Sprintf("e%02d", i), "1", backends[i])
	}
	x.start(t.Context())
	x.until("all are shown", func() bool { return len(x.seen.counts()) == 50 })
	for _, b := range backends[:20] {
		b.does(func(context.Context) []provider.TargetStatus { <-release; return nil })
	}
	began := time.Now()
	x.round() // waits for all 50 providers
	timing.AtMost(t, "provider_checks_with_twenty_hanging", time.Since(began), timeout+2*time.Second)
	for i := range backends {
		want := "True TargetsReady 1/1"
		if i < 20 {
			want = "False Timeout 0/1"
		}
		x.shows(fmt.Sprintf("e%02d", i), want)
	}
	goroutines := runtime.NumGoroutine()
	for range 10 {
		x.round()
	}
	x.until("there are no more goroutines than ten rounds before", func() bool {
		return runtime.NumGoroutine() <= goroutines+5
	})
	for i, b := range backends[:20] {
		if running, peak := b.counts(); running != 1 || peak != 1 {
			t.Errorf("checks of entry %d under way: %d, at most %d", i, running, peak)
		}
	}
	x.shows("e00", "False Timeout 0/1")
	x.shows("e49", "True TargetsReady 1/1")

	// Once the hanging Checkers return, their providers are checked again. The late results are
	// discarded.
	for _, b := range backends[:20] {
		b.answers(up("a"))
	}
	free()
	free = func() {}
	x.until("all have returned", func() bool {
		n := 0
		for _, b := range backends {
			running, _ := b.counts()
			n += running
		}
		return n == 0
	})
	x.round()
	x.until("they are asked again", func() bool { x.m.Refresh(); return x.series.all()[x.name("e00")+"/a"] })
	x.shows("e00", "True TargetsReady 1/1")
}

// A provider whose first check hangs has no known backends yet on which to report the timeout.
func TestAHangingFirstCheckTimesOutAndBlocksNoNewConfiguration(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := &backend{}
	release := make(chan struct{})
	defer close(release)
	b.does(func(context.Context) []provider.TargetStatus { <-release; return nil })
	x.entry("kvm", "1", b)
	x.start(t.Context())
	obj := x.shows("kvm", "False Timeout 0/0")
	if c := condition(t, obj, v1alpha1.ConditionReady); c.Message != "the check did not return within 2s" {
		t.Errorf("message: %q", c.Message)
	}
	x.until("it is told", func() bool { return x.logs.count("did not return within 2s", "NotReady") == 1 })

	// Neither the corrected provider nor a newly added provider has to wait for the hanging Checker.
	x.entry("added", "1", newBackend(up("a")))
	x.entry("kvm", "2", newBackend(up("a")))
	x.m.Refresh()
	x.shows("added", "True TargetsReady 1/1")
	x.shows("kvm", "True TargetsReady 1/1")
}

// Repeated edits of a provider whose checks hang must not pile up running Checkers.
func TestRevisionsThatHangDoNotPileUp(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := &backend{}
	release := make(chan struct{})
	defer close(release)

	b.does(func(context.Context) []provider.TargetStatus { <-release; return nil })
	x.start(t.Context())
	for i := range 10 {
		x.entry("kvm", fmt.Sprint(i), b)
		x.barrier()
	}

	x.barrier()
	if _, peak := b.counts(); peak > 3 || peak < 2 {
		t.Errorf("%d checks ran at a time", peak)
	}
}

// A configuration that is reverted to an earlier revision is checked again, even if the earlier
// check of that revision still hangs.
func TestARevisionThatComesBackIsChecked(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	hangs := &backend{}
	asked, release := make(chan struct{}), make(chan struct{})
	defer close(release)

	hangs.does(func(context.Context) []provider.TargetStatus { close(asked); <-release; return nil })
	x.entry("cloud", "1", hangs)
	x.start(t.Context())
	<-asked
	x.entry("cloud", "2", newBackend(up("second")))
	x.m.Refresh()
	x.shows("cloud", "True TargetsReady 1/1")
	x.entry("cloud", "1", newBackend(down("third", provider.CheckForbidden, "no")))
	x.m.Refresh()
	x.shows("cloud", "False Forbidden 0/1")
}

func TestAnAnswerAboutAnotherRevisionIsDropped(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := &backend{}
	asked, release := make(chan struct{}), make(chan struct{})
	b.does(func(context.Context) []provider.TargetStatus {
		close(asked)
		<-release
		return []provider.TargetStatus{down("old", provider.CheckUnauthorized, "old key")}
	})

	x.entry("cloud", "1", b)
	x.start(t.Context())
	<-asked
	x.entry("cloud", "2", newBackend(up("new")))
	close(release)
	x.until("the answer is dropped", func() bool {
		return x.logs.count("discarding a check result", x.name("cloud")) == 1
	})
	x.settled()

	obj := x.shows("cloud", "True TargetsReady 1/1")
	if obj.Status.Revision != "2" || obj.Status.Targets[0].Target != "new" {
		t.Errorf("status: %+v", obj.Status)
	}
	if got := x.series.all(); len(got) != 1 {
		t.Errorf("series: %v", got)
	}
	if x.logs.count("old key") > 0 {
		t.Errorf("log:\n%s", x.logs)
	}
}

func TestAnAnswerAboutARemovedEntryIsDropped(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := &backend{}
	asked, release := make(chan struct{}), make(chan struct{})
	b.does(func(context.Context) []provider.TargetStatus {
		close(asked)
		<-release
		return []provider.TargetStatus{up("a")}
	})

	x.entry("cloud", "1", b)
	x.start(t.Context())
	<-asked
	x.set.remove(x.name("cloud"))
	close(release)
	x.until("the answer is dropped", func() bool {
		return x.logs.count("discarding a check result", x.name("cloud")) == 1
	})
	x.settled()
	if x.get("cloud") != nil || len(x.series.all()) > 0 || len(x.seen.counts()) > 0 {
		t.Errorf("series: %v", x.series.all())
	}
}

func TestAPanicInACheckAffectsOnlyItsProvider(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	b := newBackend(up("a"))
	x.entry("bad", "1", b)
	x.entry("good", "1", newBackend(up("a")))
	x.start(t.Context())
	x.shows("bad", "True TargetsReady 1/1")
	b.does(func(context.Context) []provider.TargetStatus { panic("the password is hunter2") })
	x.round()
	x.shows("bad", "False CheckPanicked 0/1")
	x.shows("good", "True TargetsReady 1/1")
	b.does(func(context.Context) []provider.TargetStatus {
		var none []provider.TargetStatus
		return none[1:2]
	})

	x.round()
	if x.logs.count("hunter2") > 0 || x.logs.count("panicked", x.name("bad"), "stack") < 2 ||
		x.logs.count("slice bounds out of range") < 1 {
		t.Errorf("log:\n%s", x.logs)
	}

	b.answers(up("a"))
	x.round()
	x.shows("bad", "True TargetsReady 1/1")
}

func TestNothingIsLeftRunning(t *testing.T) { // not parallel, because it checks for leaked goroutines
	x := newRig(t)
	for i := range 5 {
		b := &backend{}
		b.does(func(ctx context.Context) []provider.TargetStatus {
			<-ctx.Done()
			return []provider.TargetStatus{up("a")}
		})
		x.entry(fmt.Sprintf("e%d", i), "1", b)
	}

	running := goleak.IgnoreCurrent()
	x.start(t.Context())
	x.until("they are asked", func() bool { return x.set.rounds() > 0 })
	x.stop()
	if got := x.seen.counts(); len(got) > 0 {
		t.Errorf("answers that the end brought about were taken: %v", got)
	}

	goleak.VerifyNone(t, running, goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
		goleak.IgnoreAnyFunction("golang.org/x/net/http2.(*clientConnReadLoop).run"),
		goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"))
}

// A backend's circuit breaker orders results by when their check began. So the timeouts of a
// hanging check must go to the callback that OnCheck returned when that check began.
func TestResultsGoToTheCallbackFromTheStartOfTheirCheck(t *testing.T) {
	t.Parallel()
	var log atomicString
	x := newRig(t, func(_ *rig, o *providerhealth.Options) {
		n := 0
		o.OnCheck = func(registry.Handle) func([]provider.TargetStatus) {
			n++
			mine := fmt.Sprint(n)
			log.store(log.load() + " begin" + mine)
			return func(s []provider.TargetStatus) { log.store(log.load() + " " + mine + s[0].Reason) }
		}
	})

	b := newBackend(up("a"))
	x.entry("cloud", "1", b)
	x.start(t.Context())
	x.until("the first check", func() bool { return log.load() == " begin1 1Reachable" })
	release := make(chan struct{})
	b.does(func(context.Context) []provider.TargetStatus { <-release; return nil })
	x.m.Refresh()
	x.until("it is late", func() bool { return log.load() == " begin1 1Reachable begin2 2Timeout" })
	x.m.Refresh()
	x.until("it still is", func() bool { return log.load() == " begin1 1Reachable begin2 2Timeout 2Timeout" })
	b.answers(up("a"))
	close(release)
	x.until("it has returned", func() bool { running, _ := b.counts(); return running == 0 })
	x.until("the next check", func() bool {
		x.m.Refresh()
		// a fourth check may begin before the third check's result is delivered
		_, after, began := strings.Cut(log.load(), " begin3")
		return began && strings.Contains(after, " 3Reachable")
	})
}
