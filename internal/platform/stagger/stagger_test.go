package stagger_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/stagger"
)

func TestACallWaitsAtMostOneLeadForThePreviousCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := stagger.New()
		wait := func(ctx context.Context, behind string, want time.Duration) (done func()) {
			began := time.Now()
			done = line.Wait(ctx)
			if got := time.Since(began); got != want {
				t.Errorf("behind %s the wait was %s, want %s", behind, got, want)
			}
			return done
		}
		time.AfterFunc(time.Millisecond, wait(t.Context(), "nobody", 0))
		time.AfterFunc(stagger.Lead/2, wait(t.Context(), "a quick call and its pause", 4*time.Millisecond))
		hanging := wait(t.Context(), "a call that leaves no time for its whole pause", stagger.Lead)
		wait(t.Context(), "a call that hangs", stagger.Lead)

		// Neither of these calls may end the turn of another caller.
		hanging()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		wait(ended, "anybody, with a context that has ended,", 0)()
		wait(t.Context(), "another that hangs", stagger.Lead)()
	})
}
