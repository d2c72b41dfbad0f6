package providerhealth_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/providerhealth"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const (
	// within is the longest that a test waits for a condition.
	within = 20 * time.Second
	// timeout is the Options.Timeout of the rig's monitor.
	timeout = 2 * time.Second
)

// rig is a test fixture with a monitor and a real API server. The fake clock or Refresh starts a
// round of checks. Only the check timeout uses real time.
type rig struct {
	t      *testing.T
	id     string // the installation ID, and the prefix of the rig's provider names
	client client.Client
	writer *writer
	clock  *clocktesting.FakeClock
	set    *set
	events *events
	logs   *logs
	series *series
	seen   *seen
	m      *providerhealth.Monitor
	stop   func()
}

func newRig(t *testing.T, change ...func(*rig, *providerhealth.Options)) *rig {
	t.Helper()
	x := &rig{
		t: t, id: "t-" + rand.String(8), client: newClient(t, controlplane.Config(t)),
		clock: clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)),
		set:   &set{entries: map[string]registry.Handle{}}, events: &events{},
		logs: &logs{}, series: &series{up: map[string]bool{}},
		seen: &seen{statuses: map[string][]provider.TargetStatus{}, times: map[string]int{}}, stop: func() {},
	}
	x.writer = &writer{Client: x.client}
	x.restart(change...)
	t.Cleanup(func() { x.stop() })
	return x
}

func newClient(t *testing.T, cfg *rest.Config) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	must(t, clientgoscheme.AddToScheme(scheme))
	must(t, v1alpha1.AddToScheme(scheme))
	cfg = rest.CopyConfig(cfg)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return eventually.PatientTransport{Next: next} })
	c, err := client.New(cfg, client.Options{Scheme: scheme})
	must(t, err)
	return c
}

// restart stops the monitor and replaces it with a new monitor, which has no state and is not
// started yet.
func (x *rig) restart(change ...func(*rig, *providerhealth.Options)) {
	x.t.Helper()
	x.stop()
	x.stop = func() {}
	o := providerhealth.Options{
		Providers: x.set, Live: x.client, Client: x.writer, Clock: x.clock,
		Owner:   provider.Owner{Installation: x.id, Cluster: "here"},
		Timeout: timeout, OnChecked: x.seen.take, Metrics: x.series, Events: x.events,
	}
	for _, f := range change {
		f(x, &o)
	}

	m, err := providerhealth.New(o)
	must(x.t, err)
	x.m = m
}

// start runs the monitor until the test ends or stop is called.
func (x *rig) start(ctx context.Context) {
	x.t.Helper()
	ctx, cancel := context.WithCancel(ctrl.LoggerInto(ctx, x.logs.logger()))
	ended := make(chan error, 1)
	go func() { ended <- x.m.Start(ctx) }()
	x.stop = sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-ended:
			must(x.t, err)
		case <-time.After(within):
			x.t.Error("the monitor does not end")
		}
	})
}

// name prefixes a provider's name with the rig's ID, because all tests share one API server.
func (x *rig) name(entry string) string { return x.id + "-" + entry }

// entry adds or replaces a provider.
func (x *rig) entry(name, revision string, p provider.Provider) {
	x.set.put(registry.Handle{Name: x.name(name), Type: "fake", Revision: revision, Provider: p})
}

// round advances the clock to start a round, and waits until every provider with a Checker has been
// checked and the results are written.
func (x *rig) round() {
	x.t.Helper()
	before, rounds := x.seen.counts(), x.set.rounds()
	x.until("the monitor waits for its clock", x.clock.HasWaiters)
	x.clock.Step(providerhealth.DefaultInterval)
	x.until("a round begins", func() bool { return x.set.rounds() > rounds })
	x.checked(before) // may be satisfied by a check that was already running
	x.settled()
	x.barrier()
}

// barrier waits until the monitor has handled all results that it has received. It does so by
// waiting for a new round, which the monitor's single goroutine starts only afterwards.
func (x *rig) barrier() {
	x.t.Helper()
	rounds := x.set.rounds()
	x.m.Refresh()
	x.until("a round begins", func() bool { return x.set.rounds() > rounds })
}

// settled calls barrier and then also waits for a new result from every provider with a Checker.
func (x *rig) settled() {
	x.t.Helper()
	before := x.seen.counts()
	x.barrier()
	x.checked(before)
}

// checked waits until every provider with a Checker has more results than are counted in before.
func (x *rig) checked(before map[string]int) {
	x.t.Helper()
	x.until("all are checked", func() bool {
		now := x.seen.counts()
		return !slices.ContainsFunc(x.set.checkers(), func(name string) bool { return now[name] == before[name] })
	})
}

func (x *rig) until(what string, done func() bool) {
	x.t.Helper()
	if !eventually.Holds(done) {
		x.t.Fatalf("timed out waiting for: %s; log:\n%s", what, x.logs)
	}
}

// get returns a provider's ProviderHealth, or nil if it does not exist.
func (x *rig) get(entry string) *v1alpha1.ProviderHealth {
	x.t.Helper()
	obj := &v1alpha1.ProviderHealth{}
	err := x.client.Get(x.t.Context(), client.ObjectKey{Name: x.name(entry)}, obj)
	if apierrors.IsNotFound(err) {
		return nil
	}
	must(x.t, err)
	return obj
}

// shows waits until the provider's ProviderHealth matches want, which has the form "<Ready status>
// <Ready reason> <summary>".
func (x *rig) shows(entry, want string) *v1alpha1.ProviderHealth {
	x.t.Helper()
	got := "nothing"
	var obj *v1alpha1.ProviderHealth
	if !eventually.Holds(func() bool {
		if obj = x.get(entry); obj == nil {
			return false
		}

		c := meta.FindStatusCondition(obj.Status.Conditions, v1alpha1.ConditionReady)
		if c == nil {
			return false
		}
		got = fmt.Sprintf("%s %s %s", c.Status, c.Reason, obj.Status.Summary)
		return got == want
	}) {
		x.t.Fatalf("%s shows %q, want %q; log:\n%s", entry, got, want, x.logs)
	}
	return obj
}

func condition(t *testing.T, obj *v1alpha1.ProviderHealth, of string) metav1.Condition {
	t.Helper()
	c := meta.FindStatusCondition(obj.Status.Conditions, of)
	if c == nil {
		t.Fatalf("no condition %s in %+v", of, obj.Status.Conditions)
	}
	return *c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// set is a fake registry of configured providers.
type set struct {
	mu      sync.Mutex
	entries map[string]registry.Handle
	asked   int
	onAll   func()
}

func (s *set) put(h registry.Handle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries[h.Name] = h
}

func (s *set) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.entries, name)
}

func (s *set) All() (all []registry.Handle) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.onAll != nil {
		s.onAll()
	}
	s.asked++
	for _, name := range slices.Sorted(maps.Keys(s.entries)) {
		all = append(all, s.entries[name])
	}
	return all
}

func (s *set) Lookup(name string) (registry.Handle, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, ok := s.entries[name]
	return h, ok
}

// rounds returns how many rounds of checks have begun.
func (s *set) rounds() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

// checkers returns the names of the providers that are a *backend, and so support checks.
func (s *set) checkers() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, h := range s.entries {
		if _, ok := h.Provider.(*backend); ok {
			names = append(names, name)
		}
	}
	return names
}

// seen records the calls to OnChecked.
type seen struct {
	mu       sync.Mutex
	statuses map[string][]provider.TargetStatus
	times    map[string]int
}

func (s *seen) take(h registry.Handle, statuses []provider.TargetStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statuses[h.Name] = statuses
	s.times[h.Name]++
}

func (s *seen) counts() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.times)
}

func (s *seen) last(name string) []provider.TargetStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statuses[name]
}

// series is a fake Recorder that holds the current metric values.
type series struct {
	mu    sync.Mutex
	up    map[string]bool
	times int
}

func (s *series) TargetChecked(p, target string, up bool, _ time.Duration, _ time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.up[p+"/"+target] = up
	s.times++
}

func (s *series) TargetGone(p, target string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.up, p+"/"+target)
}

func (s *series) ProviderGone(p string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.up, func(key string, _ bool) bool { return strings.HasPrefix(key, p+"/") })
}

func (s *series) all() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.up)
}
