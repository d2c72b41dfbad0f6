package retryloop

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhenAFailingPageIsTriedAgain(t *testing.T) {
	fails := func(got Outcome) func(context.Context, Try) Outcome {
		return func(context.Context, Try) Outcome { return got }
	}
	// This response delivers data after five seconds, and then stalls.
	stalls := func(ctx context.Context, try Try) Outcome {
		<-time.After(5 * time.Second)
		try.Received()
		<-ctx.Done()
		return Outcome{}
	}
	rotates := func(int) {}

	for name, c := range map[string]struct {
		fetch     func(context.Context, Try) Outcome
		reconnect func(int)
		want      []float64
	}{
		"cooldowns double up to a minute":     {fails(Outcome{}), nil, []float64{0, 1, 3, 7, 15, 31, 63, 123, 183}},
		"Retry-After is obeyed":               {fails(Outcome{RetryAfter: "90"}), nil, []float64{0, 90, 180}},
		"another host starts no cooldown":     {fails(Outcome{OtherHost: true}), nil, []float64{0, 0, 0}},
		"a broken page starts no cooldown":    {fails(Outcome{Status: 500}), nil, []float64{0, 0, 0}},
		"a new address is tried at once":      {fails(Outcome{}), rotates, append(make([]float64, 21), 1, 3)},
		"ten silent seconds end a slow fetch": {stalls, nil, []float64{0, 16, 33}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var tries []float64
			got := New(Options{
				Clients: 1, Exits: 1, Pages: 1, Reconnect: c.reconnect,
				GivesUp: func(_, failures int) bool { return failures == len(c.want) },
				Fetch: func(ctx context.Context, try Try) Outcome {
					tries = append(tries, time.Since(began).Seconds())
					return c.fetch(ctx, try)
				},
			}).Run(t.Context())

			if !slices.Equal(tries, c.want) || got.Finished {
				t.Errorf("%s: got tries at %v and %+v, want tries at %v", name, tries, got, c.want)
			}
		})
	}
}

func TestClientsResumeOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		got := New(Options{Clients: 2, Exits: 1, Pages: 2, Fetch: func(context.Context, Try) Outcome {
			<-time.After(time.Second)
			return Outcome{Arrived: time.Since(began) > time.Second}
		}}).Run(t.Context())
		if want := 3250 * time.Millisecond; got.LastPage != want {
			t.Errorf("got %+v, want the last page after %v", got, want)
		}
	})
}

func TestTheLoopTakesTurnsAndEndsWithoutThePagesThatCannotBeHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries [4]atomic.Int64
		got := New(Options{Clients: 8, Exits: len(tries), Pages: 80, Unobtainable: 1, Fetch: func(_ context.Context, try Try) Outcome {
			tries[try.Exit].Add(1)
			<-time.After(time.Second)
			return Outcome{Arrived: try.Page != 79}
		}}).Run(t.Context())

		if len(got.ArrivedAt) != 79 || !got.Finished || got.LastPage != 10*time.Second || got.PageTime != 79*time.Second {
			t.Errorf("got %+v, want 79 pages of one second each in ten seconds", got)
		}
		for exit := range tries {
			if got := tries[exit].Load(); got < 20 || got > 21 {
				t.Errorf("exit %d had %d tries, want 20, or 21 if it repeated the last page", exit, got)
			}
		}
	})
}
