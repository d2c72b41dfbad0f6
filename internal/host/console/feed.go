package console

import (
	"context"
	"errors"
	"sync"
	"time"
)

// After a fetch, a feed pauses for four times as long as the fetch took, within these bounds. A
// large fleet is thus polled less often.
const (
	minPause = 500 * time.Millisecond
	maxPause = 5 * time.Second
)

const (
	fetchTimeout = 20 * time.Second
	// slowFetch is how long a fetch may run before pages say that they are out of date.
	slowFetch = 5 * time.Second
)

var errSlow = errors.New("there is no response yet")

// feed caches one list. It is fetched in the background, and only when a page asks for it, so a
// console that nobody looks at is idle.
type feed[T any] struct {
	// what names the list in messages.
	what  string
	fetch func(context.Context) (T, error)
	// leastPause, if set, spares the operator a list that is expensive for it.
	leastPause time.Duration

	mu         sync.Mutex
	last       reading[T]
	due, began time.Time
	fetching   chan struct{}
}

// reading is the last value that was fetched, which nobody may change, and the error of the last try.
type reading[T any] struct {
	value T
	// at is zero if no fetch has succeeded yet.
	at  time.Time
	err error
}

// get starts a fetch if one is due, waits for it until ctx ends, and returns what there is then.
func (f *feed[T]) get(ctx context.Context) reading[T] {
	f.mu.Lock()
	if f.fetching == nil && !time.Now().Before(f.due) {
		f.fetching, f.began = make(chan struct{}), time.Now()
		go f.refresh(context.WithoutCancel(ctx))
	}

	fetching := f.fetching
	f.mu.Unlock()
	if fetching != nil {
		select {
		case <-fetching:
		case <-ctx.Done():
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	got := f.last
	if got.err == nil && f.fetching != nil && time.Since(f.began) > slowFetch {
		got.err = errSlow
	}
	return got
}

func (f *feed[T]) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	began := time.Now()
	value, err := f.fetch(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()

	pause := minPause
	if f.last.err = err; err == nil {
		f.last.value, f.last.at = value, time.Now()
		pause = max(min(4*time.Since(began), maxPause), minPause, f.leastPause)
	}

	f.due = time.Now().Add(pause)
	close(f.fetching)
	f.fetching = nil
}
