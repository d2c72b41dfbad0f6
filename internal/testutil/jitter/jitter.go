// Package jitter gives tests the random numbers with which the operator spreads its waits, so that
// a run can be repeated.
//
// They are the same in every run unless JITTER_SEED says otherwise: a number is another seed, and
// "random" draws one for each test, which with go test -count looks for tests that hold only by
// luck. A test that fails says its seed.
package jitter

import (
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// For returns a source of numbers in [0,1) that several goroutines may use. It ends the test when
// JITTER_SEED is neither an unsigned number nor "random".
func For(t testing.TB) func() float64 {
	t.Helper()
	seed := seedOf(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat: JITTER_SEED=%d", seed)
		}
	})

	var mu sync.Mutex
	r := rand.New(rand.NewPCG(seed, 0))
	return func() float64 {
		mu.Lock()
		defer mu.Unlock()
		return r.Float64()
	}
}

func seedOf(t testing.TB) uint64 {
	t.Helper()
	text := os.Getenv("JITTER_SEED")
	switch text {
	case "":
		return 1
	case "random":
		return rand.Uint64()
	}

	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf(`JITTER_SEED=%q: neither a number nor "random"`, text)
	}
	return seed
}
