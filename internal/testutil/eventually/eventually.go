// Package eventually is how tests wait in real time.
//
// Its time limit only detects a hang, and is generous enough for a busy machine. A test that must
// show that something happens without a timer sets that timer far beyond the limit. Tests that
// control a clock step the clock instead.
package eventually

import (
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// DefaultLimit is how long the functions of this package wait. It is below the operator's default
// poll intervals of a minute, so that a poll cannot stand in for a missing notification.
const DefaultLimit = 40 * time.Second

// The pause between two checks doubles from minPause to maxPause, so a quick result is seen quickly
// and a slow one costs little CPU.
const (
	minPause = time.Millisecond
	maxPause = 50 * time.Millisecond
)

// T is the part of testing.TB that waiting needs.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Within waits with a limit of its own: Within(5*time.Minute).True(…).
type Within time.Duration

// Poll calls check until it returns nil or the limit has passed, and returns its last result. The last
// call begins after the limit, so a machine that was suspended for the whole time still gets one check.
func (w Within) Poll(check func() error) error {
	deadline := time.Now().Add(time.Duration(w))
	pauses := backoff.Doubling{First: minPause, Limit: maxPause}
	for pause := minPause; ; pause = pauses.Next(pause) {
		last := time.Now().After(deadline)
		if err := check(); err == nil || last {
			return err
		}
		<-time.After(pause)
	}
}

// Succeeds waits until check returns nil. At the limit it fails the test with the last error.
func (w Within) Succeeds(t T, what string, check func() error) {
	t.Helper()
	if err := w.Poll(check); err != nil {
		t.Fatalf("timed out after %s waiting for: %s: %v", time.Duration(w), what, err)
	}
}

var errFalse = errors.New("the condition is still false")

// Holds reports whether condition becomes true within the limit.
func (w Within) Holds(condition func() bool) bool {
	return w.Poll(func() error {
		if condition() {
			return nil
		}
		return errFalse
	}) == nil
}

// True waits until condition returns true. At the limit it fails the test.
func (w Within) True(t T, what string, condition func() bool) {
	t.Helper()
	if !w.Holds(condition) {
		t.Fatalf("timed out after %s waiting for: %s", time.Duration(w), what)
	}
}

// Succeeds is Within.Succeeds with the default limit.
func Succeeds(t T, what string, check func() error) {
	t.Helper()
	Within(DefaultLimit).Succeeds(t, what, check)
}

// Holds is Within.Holds with the default limit. It is for callers that write their own failure message.
func Holds(condition func() bool) bool { return Within(DefaultLimit).Holds(condition) }

// True is Within.True with the default limit.
func True(t T, what string, condition func() bool) {
	t.Helper()
	Within(DefaultLimit).True(t, what, condition)
}

// Receive returns the next value from c, or the zero value once c is closed. At the default limit
// it fails the test.
func Receive[V any](t T, what string, c <-chan V) (v V) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(DefaultLimit):
		t.Fatalf("timed out after %s waiting for: %s", DefaultLimit, what)
	}
	return v
}

// Returns calls do in another goroutine and waits for it. At the default limit it fails the test.
func Returns(t T, what string, do func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	Receive(t, what, done)
}
