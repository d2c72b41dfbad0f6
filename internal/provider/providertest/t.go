package providertest

import (
	"context"
	"slices"
	"testing"
)

// T is the subset of testing.T that the conformance suite uses. Its Run passes a T again, so that
// the suite's own tests can substitute a Recorder.
type T interface {
	Helper()
	// Context returns a context that is canceled when the test ends.
	Context() context.Context
	// Cleanup registers f to run after the test. Cleanups run in reverse order of registration.
	Cleanup(f func())
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	// Fatalf and Skipf end the goroutine they are called from.
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
	// Run runs f as a subtest with the given name, and returns false if the subtest failed.
	Run(name string, f func(T)) bool
}

// Go adapts a *testing.T to T.
func Go(t *testing.T) T { return goT{t} }

type goT struct{ *testing.T }

func (g goT) Run(name string, f func(T)) bool {
	return g.T.Run(name, func(t *testing.T) { f(goT{t}) })
}

// Skipping adapts a *testing.T to a T that fails unless exactly the named rules are skipped, so
// that a missing hook cannot silently disable a rule. Rules that -run leaves out do not count.
func Skipping(t *testing.T, rules ...string) T { return skipping{T: Go(t), rules: rules} }

type skipping struct {
	T
	rules    []string
	expected bool
}

func (s skipping) Run(name string, f func(T)) bool {
	return s.T.Run(name, func(t T) {
		expected := slices.Contains(s.rules, name)
		f(skipping{t, s.rules, expected})
		if expected {
			t.Errorf("the rule ran, but is listed as skipped")
		}
	})
}

func (s skipping) Skipf(format string, args ...any) {
	if !s.expected {
		s.Fatalf("the rule was skipped: "+format, args...)
	}
	s.T.Skipf(format, args...)
}
