//go:build linux

package main

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

func TestARejectedExitSleeps(t *testing.T) {
	for retryAfter, want := range map[time.Duration][]float64{
		0:                {0, 1, 3, 7, 15, 31, 63, 123, 183},
		90 * time.Second: {0, 90, 180},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Second)
			defer cancel()
			began := time.Now()
			var tries []float64
			loop := newRetryLoop(1, 1, 1, func(context.Context, int, int) (bool, time.Duration) {
				tries = append(tries, time.Since(began).Seconds())
				return false, retryAfter
			})
			loop.run(ctx)
			if !slices.Equal(tries, want) || loop.progress().finished {
				t.Errorf("Retry-After %v: got tries at %v and %+v, want tries at %v", retryAfter, tries, loop.progress(), want)
			}
		})
	}
}

func TestTheLoopTakesTurnsAndEndsWithoutThePagesThatCannotBeHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries [4]atomic.Int64
		loop := newRetryLoop(len(tries), 80, 79, func(ctx context.Context, exit, page int) (bool, time.Duration) {
			tries[exit].Add(1)
			harness.Wait(ctx, time.Second)
			return page != 79, 0
		})
		loop.run(t.Context())
		if got, want := loop.progress(), (progress{pages: 79, finished: true, seconds: 10}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		for exit := range tries {
			if got := tries[exit].Load(); got < 20 || got > 21 {
				t.Errorf("exit %d had %d tries, want 20, or 21 if it repeated the last page", exit, got)
			}
		}
	})
}
