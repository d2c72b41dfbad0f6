package providertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Fake secrets that the suite puts into its requests. They must not appear in any error, result or log.
const (
	cloudInitSentinel = "sentinel-cloud-init-5f1c"
	passwordSentinel  = "sentinel-password-9b7e"
)

const entryName = "conformance"

// Rule is one rule of the contract.
type Rule struct {
	// Name is the name of the subtest that checks the rule. It is stable.
	Name string
	// Sentence states the rule in words.
	Sentence string

	check func(s *suite)
}

// Run checks every rule against the provider that h builds, each in a subtest named after the rule.
func Run(t T, h Harness) {
	t.Helper()
	for _, rule := range Rules() {
		t.Run(rule.Name, func(t T) { rule.run(t, h) })
	}
}

func (r Rule) run(t T, h Harness) {
	s := &suite{T: t, env: h(t)}
	s.env.defaults()
	log := funcr.NewJSON(s.keepLog, funcr.Options{Verbosity: 10})
	s.ctx = logr.NewContext(t.Context(), log)
	s.p = s.restart()
	r.check(s)
}

func (e *Env) defaults() {
	if e.Polls == 0 {
		e.Polls = 600
	}
	if e.Limit == 0 {
		e.Limit = 10 * time.Second
	}
	if e.Many == 0 {
		e.Many = 3
	}
}

// suite holds the state of the subtest for one rule.
type suite struct {
	T
	env *Env
	ctx context.Context //nolint:containedctx // it is the context of T with a logger added, and ends with the subtest
	// p is the provider under test.
	p provider.Provider

	mu  sync.Mutex
	log []string
}

func (s *suite) keepLog(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, line)
}

// need skips the rule if the harness lacks a hook that the rule needs.
func (s *suite) need(has bool, what string) {
	s.Helper()
	if !has {
		s.Skipf("the harness lacks %s", what)
	}
}

// restart builds a new provider with the same configuration as the provider under test, as after a
// restart of the operator.
func (s *suite) restart() provider.Provider { return s.env.Provider(entryName, s.env.Owner) }

// stranger returns a provider on the same backend with another installation ID or, if otherCluster
// is set, with the same installation ID in another cluster.
func (s *suite) stranger(otherCluster bool) provider.Provider {
	o := s.env.Owner
	if otherCluster {
		o.Cluster = "x" + o.Cluster[1:] + "x"
	} else {
		o.Installation = "x" + o.Installation[1:] + "x"
	}
	return s.env.Provider(entryName, o)
}

func (s *suite) request() provider.CreateRequest {
	req := s.env.Request()
	if !s.env.NoCloudInit && req.CloudInit == "" {
		req.CloudInit = "#cloud-config\n# " + cloudInitSentinel + "\n"
	}
	if !s.env.NoCredentials && req.Credentials == nil {
		req.Credentials = &provider.Credentials{Username: "user", Password: passwordSentinel, Revision: "r1"}
	}
	return req
}

// ref calls Plan for req and returns a Ref for the attempt, requested at the current time.
func (s *suite) ref(req provider.CreateRequest, attempt int64) provider.Ref {
	s.Helper()
	id, err := s.p.Plan(s.ctx, req)
	if err != nil {
		s.Fatalf("Plan of a valid request: %v", err)
	}
	return provider.Ref{ID: id, UID: req.UID, Attempt: attempt, RequestedAt: s.env.Window.Clock.Now()}
}

// total is how long after Ref.RequestedAt an instance can still appear.
func (s *suite) total() time.Duration {
	return s.env.Window.CallTimeout + s.env.Window.Visibility + s.env.Window.Skew
}

// old returns ref with a RequestedAt so long ago that no instance can still appear for it.
func (s *suite) old(ref provider.Ref) provider.Ref {
	ref.RequestedAt = s.env.Window.Clock.Now().Add(-s.total() - time.Second)
	return ref
}

// fresh returns ref with RequestedAt set to the current time.
func (s *suite) fresh(ref provider.Ref) provider.Ref {
	ref.RequestedAt = s.env.Window.Clock.Now()
	return ref
}

// create calls Plan and Create for the given attempt of req, and returns the Ref.
func (s *suite) create(req provider.CreateRequest, attempt int64) provider.Ref {
	s.Helper()
	ref := s.ref(req, attempt)
	if err := s.p.Create(s.ctx, req, ref); err != nil {
		s.Fatalf("Create of a valid request on an empty place: %v", err)
	}
	return ref
}

// poll calls f until it returns "", and waits between the calls. After Env.Polls tries, it fails
// the test with f's last message.
func (s *suite) poll(what string, f func() (complaint string)) {
	s.Helper()
	complaint := ""
	for range s.env.Polls {
		if complaint = f(); complaint == "" {
			return
		}
		if err := s.env.Wait(s.ctx); err != nil {
			s.Fatalf("waiting for %s: %v", what, err)
		}
	}
	s.Fatalf("%s did not come about: %s", what, complaint)
}

// reach polls until Get reports one of the states, and returns the instance. Running must last for
// Env.Steady further polls.
func (s *suite) reach(ref provider.Ref, states ...provider.State) *provider.Instance {
	s.Helper()
	var found *provider.Instance
	streak := 0
	s.poll(fmt.Sprintf("%s being %v", ref.ID, states), func() string {
		before := streak
		streak = 0
		inst, err := s.p.Get(s.ctx, ref)
		if err != nil {
			return "Get: " + err.Error()
		}
		if !slices.Contains(states, inst.State) {
			return fmt.Sprintf("it is %s (%s)", inst.State, inst.Message)
		}
		if inst.State == provider.StateRunning && before < s.env.Steady {
			streak = before + 1
			return fmt.Sprintf("it has been Running for only %d polls", streak)
		}
		found = inst
		return ""
	})
	return found
}

// running creates an instance and waits until it runs.
func (s *suite) running(req provider.CreateRequest, attempt int64) (provider.Ref, *provider.Instance) {
	s.Helper()
	ref := s.create(req, attempt)
	return ref, s.reach(ref, provider.StateRunning)
}

// gone polls until Get returns ErrNotFound. It backdates ref, so that the provider does not wait
// for a late creation.
func (s *suite) gone(ref provider.Ref) {
	s.Helper()
	s.poll(ref.ID+" being gone", func() string {
		inst, err := s.p.Get(s.ctx, s.old(ref))
		if errors.Is(err, provider.ErrNotFound) {
			return ""
		}
		if err != nil {
			return "Get: " + err.Error()
		}
		return "it is " + string(inst.State)
	})
}

// list polls ListByTag until complain, which receives the instances by ID, returns "".
func (s *suite) list(what string, complain func(map[string]provider.Instance) string) {
	s.Helper()
	s.poll(what, func() string {
		listing, err := s.p.ListByTag(s.ctx)
		if err != nil {
			return "ListByTag: " + err.Error()
		}
		return complain(byID(listing))
	})
}

func byID(l provider.Listing) map[string]provider.Instance {
	m := make(map[string]provider.Instance, len(l.Instances))
	for _, inst := range l.Instances {
		m[inst.ID] = inst
	}
	return m
}

func (s *suite) leftovers() []string {
	s.Helper()
	left, err := s.env.Leftovers(s.ctx)
	if err != nil {
		s.Fatalf("the leak probe failed: %v", err)
	}
	return left
}

// expectLeft checks that exactly n resources exist on the backend.
func (s *suite) expectLeft(n int, when string) {
	s.Helper()
	if left := s.leftovers(); len(left) != n {
		s.Errorf("%s: the leak probe finds %d things, want %d: %s", when, len(left), n, strings.Join(left, "; "))
	}
}

// expectClass checks that err is an error of the given class.
func (s *suite) expectClass(what string, err, class error) {
	s.Helper()
	if err == nil || !errors.Is(provider.Class(err), class) {
		s.Errorf("%s = %v, want an error of class %q", what, err, class)
	}
}

// expectUntouched checks that ref's instance is still the one that was shown before and not being
// removed.
func (s *suite) expectUntouched(p provider.Provider, ref provider.Ref, before *provider.Instance, by string) {
	s.Helper()
	for range 3 {
		now, err := p.Get(s.ctx, ref)
		if err != nil {
			s.Errorf("after %s: Get = %v", by, err)
			return
		}
		if now.Identity != before.Identity || now.State != before.State || now.Marks != before.Marks {
			s.Errorf("after %s: it is %s with identity %s and attempt %d, before it was %s, %s, %d", by,
				now.State, now.Identity, now.Marks.Attempt, before.State, before.Identity, before.Marks.Attempt)
			return
		}
		if err := s.env.Wait(s.ctx); err != nil {
			s.Fatalf("waiting: %v", err)
		}
	}
}
