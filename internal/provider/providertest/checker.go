package providertest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// CheckerHarness builds a fresh test environment for each rule of RunChecker. It must release what
// it starts with t.Cleanup.
type CheckerHarness func(t T) *CheckerEnv

// CheckerEnv gives the suite control over the backend of a provider.Checker. Targets, and the
// fields Provider, Owner, Request and Window of Env, are required. A rule that needs another field
// which is nil is skipped with a message. The suite calls Provider once for each failure state and
// closes the result, so a provider must tolerate being closed twice.
type CheckerEnv struct {
	*Env
	// Targets are the names of all parts of the backend, as Check reports them in TargetStatus.Target.
	Targets []string
	// IDs maps each name in Targets to an instance ID on that part of the backend. The instance
	// need not exist.
	IDs map[string]string
	// States are the backend failures that the harness can simulate.
	States []CheckState
	// Say makes every part of the backend fail health checks with an error that has the given text.
	Say func(text string) (restore func())
	// Secrets are the secret values in the provider's credentials. The suite checks that neither
	// these nor the secrets that it passes to Say are leaked.
	Secrets []string
	// Hang makes the named part of the backend accept requests and never respond. restore may let
	// the blocked requests finish, and must be safe to call twice.
	Hang func(target string) (restore func())
	// Prompt is how long, in real time, Check may take if its context has already ended. The
	// default is 500 ms.
	Prompt time.Duration
}

// CheckState is one backend failure that a harness can simulate.
type CheckState struct {
	// Name describes the failure, and Reason is the TargetStatus.Reason that Check must report for it.
	Name, Reason string
	// Targets are the parts of the backend that the failure affects. nil means all parts.
	Targets []string
	// Bring starts the failure, which must also affect providers that already exist. restore ends it.
	Bring func() (restore func())
}

// CheckRule is one conformance rule for implementations of provider.Checker.
type CheckRule struct {
	// Name is the name of the subtest that checks the rule. It is stable.
	Name string
	// Sentence states the rule in words.
	Sentence string

	check func(s *checkSuite)
}

// CheckRules returns every rule for checkers in the order in which RunChecker checks them.
func CheckRules() []CheckRule {
	return slices.Concat(checkFormRules(), checkStateRules(), checkTextRules(),
		checkTimeRules(), checkCompanyRules(), checkEndRules())
}

// RunChecker checks every CheckRule against the provider that h builds, each in a subtest named
// after the rule. The subtests count goroutines, so no other test may run in parallel.
func RunChecker(t T, h CheckerHarness) {
	t.Helper()
	for _, rule := range CheckRules() {
		t.Run(rule.Name, func(t T) { rule.run(t, h) })
	}
}

func (r CheckRule) run(t T, h CheckerHarness) {
	env := h(t)
	env.defaults()
	if env.Prompt == 0 {
		env.Prompt = 500 * time.Millisecond
	}
	s := &checkSuite{suite: &suite{T: t, env: env.Env}, with: env}
	s.ctx = logr.NewContext(t.Context(), funcr.NewJSON(s.keepLog, funcr.Options{Verbosity: 10}))
	r.check(s)
}

// checkSuite holds the state of the subtest for one CheckRule.
type checkSuite struct {
	*suite
	with *CheckerEnv
}

// checker builds a new provider, which is closed at the end of the subtest.
func (s *checkSuite) checker() provider.Checker {
	s.Helper()
	p := s.restart()
	s.Cleanup(func() { shut(p) })
	c, ok := p.(provider.Checker)
	if !ok {
		s.Fatalf("%T is no provider.Checker", p)
	}
	return c
}

// shut closes p if it implements io.Closer.
func shut(p any) {
	if c, ok := p.(io.Closer); ok {
		_ = c.Close() // The provider may already be closed, which is not a failure.
	}
}

// answer is the result of one health check, and its duration in real time.
type answer struct {
	statuses []provider.TargetStatus
	took     time.Duration
	// late means that Check had not returned within the time limit and was abandoned.
	late bool
}

// ask runs one health check. It blocks for at most limit.
func (s *checkSuite) ask(ctx context.Context, c provider.Checker, limit time.Duration) answer {
	said := make(chan []provider.TargetStatus, 1)
	failed := make(chan any, 1)
	began := time.Now()
	go func() {
		defer func() {
			if p := recover(); p != nil {
				failed <- p
			}
		}()
		said <- c.Check(ctx)
	}()

	timer := time.NewTimer(limit)
	defer timer.Stop()

	select {
	case got := <-said:
		return answer{statuses: got, took: time.Since(began)}
	case p := <-failed:
		s.Fatalf("the check panics: %v", p)
	case <-timer.C:
	}
	return answer{took: time.Since(began), late: true}
}

// check runs one health check without a deadline on its context, and fails the test if the check
// does not return in time.
func (s *checkSuite) check(c provider.Checker) []provider.TargetStatus {
	s.Helper()
	a := s.ask(s.ctx, c, 3*s.env.Limit)
	if a.late {
		s.Fatalf("the check has not come back after %s", a.took)
	}
	return a.statuses
}

// hangAll makes every part of the backend stop responding, until restore is called.
func (s *checkSuite) hangAll() (restore func()) {
	s.need(s.with.Hang != nil, "Hang")
	var all []func()
	for _, target := range s.with.Targets {
		all = append(all, s.with.Hang(target))
	}
	return func() {
		for _, restore := range slices.Backward(all) {
			restore()
		}
	}
}

// short is the timeout for health checks that are expected to time out.
const short = 200 * time.Millisecond

// everywhere runs a health check on a new provider in every situation, and passes each result to f.
// The situations are a healthy backend, each failure that the harness can simulate, a canceled
// context and a closed provider.
func (s *checkSuite) everywhere(f func(in string, got []provider.TargetStatus)) {
	s.Helper()
	one := func(in string, ctx context.Context, c provider.Checker) {
		s.Helper()
		a := s.ask(ctx, c, 3*s.env.Limit)
		if a.late {
			s.Fatalf("%s: the check has not come back after %s", in, a.took)
		}
		f(in, a.statuses)
	}
	one("with nothing wrong", s.ctx, s.checker())

	for _, st := range s.with.States {
		c := s.checker()
		restore := st.Bring()
		one(st.Name, s.ctx, c)
		restore()
	}

	if s.with.Say != nil {
		for i, text := range []string{noise(1, 0, s.with.Secrets), noise(2, 400, s.with.Secrets)} {
			c := s.checker()
			restore := s.with.Say(text)
			one(fmt.Sprintf("with error text %d", i), s.ctx, c)
			restore()
		}
	}

	if s.with.Hang != nil {
		for _, target := range s.with.Targets {
			c := s.checker()
			restore := s.with.Hang(target)
			ctx, cancel := context.WithTimeout(s.ctx, short)
			one("with "+target+" hanging", ctx, c)
			cancel()
			restore()
		}
	}

	ended, cancel := context.WithCancel(s.ctx)
	cancel()
	one("with a context that has ended", ended, s.checker())
	closed := s.checker()
	shut(closed)
	one("after Close", s.ctx, closed)
}

// names returns the Target of each status, in the same order.
func names(all []provider.TargetStatus) []string {
	out := make([]string, len(all))
	for i, st := range all {
		out[i] = st.Target
	}
	return out
}

// all reports whether every status has the reason.
func all(statuses []provider.TargetStatus, reason string) bool {
	return len(statuses) > 0 && !slices.ContainsFunc(statuses, func(st provider.TargetStatus) bool {
		return st.Reason != reason
	})
}
