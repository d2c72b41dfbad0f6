//go:build linux

package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// longestBackoff is where the doubling of an exit's sleep stops.
const longestBackoff = time.Minute

// fetchFunc asks for a page once through an exit. Both are numbered from 0. retryAfter is 0 if a rejection names no time.
type fetchFunc func(ctx context.Context, exit, page int) (arrived bool, retryAfter time.Duration)

// retryLoop is what a crawler's author writes without a gateway. It takes the exits in turn. A rejected exit sleeps for Retry-After, or
// for 1, 2, 4 … 60 seconds, and the page goes to the end of the queue. It gives up no page and replaces no exit.
type retryLoop struct {
	fetch fetchFunc
	queue chan int
	// wanted is how many of the pages can be had.
	wanted int

	mu sync.Mutex
	// exits begins with the exit that has been unused for longest.
	exits           []*loopExit
	pages           int
	began, lastPage time.Time
}

type loopExit struct {
	number  int
	wakes   time.Time
	backoff time.Duration
}

// progress is how far a retry loop has come.
type progress struct {
	pages int
	// finished is true once every page that can be had has arrived.
	finished bool
	// seconds runs from the start to the last page, and idle from the last page until now.
	seconds float64
	idle    time.Duration
}

// newRetryLoop also starts the loop's clock.
func newRetryLoop(exits, pages, wanted int, fetch fetchFunc) *retryLoop {
	now := time.Now()
	l := &retryLoop{fetch: fetch, queue: make(chan int, pages), wanted: wanted, began: now, lastPage: now}
	for number := range exits {
		l.exits = append(l.exits, &loopExit{number: number, backoff: time.Second})
	}
	for page := range pages {
		l.queue <- page
	}
	return l
}

// run blocks until the loop has finished or ctx ends.
func (l *retryLoop) run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			defer stop()
			for ctx.Err() == nil && !l.progress().finished {
				select {
				case page := <-l.queue:
					l.try(ctx, page)
				case <-ctx.Done():
				}
			}
		})
	}
	running.Wait()
}

func (l *retryLoop) try(ctx context.Context, page int) {
	exit, wait := l.nextExit()
	for exit == nil {
		if !harness.Wait(ctx, wait) {
			return
		}
		exit, wait = l.nextExit()
	}
	arrived, retryAfter := l.fetch(ctx, exit.number, page)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if arrived {
		l.pages++
		l.lastPage = now
		exit.backoff = time.Second
		return
	}
	l.queue <- page
	if exit.wakes.After(now) {
		return // A concurrent request has already put the exit to sleep.
	}
	exit.wakes = now.Add(cmp.Or(retryAfter, exit.backoff))
	exit.backoff = min(2*exit.backoff, longestBackoff)
}

// nextExit returns the exit whose turn it is. If all exits sleep, it returns nil and the time until the first one wakes.
func (l *retryLoop) nextExit() (*loopExit, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for i, exit := range l.exits {
		if !exit.wakes.After(now) {
			l.exits = append(slices.Delete(l.exits, i, i+1), exit)
			return exit, 0
		}
	}
	first := slices.MinFunc(l.exits, func(a, b *loopExit) int { return a.wakes.Compare(b.wakes) })
	return nil, first.wakes.Sub(now)
}

func (l *retryLoop) progress() progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return progress{pages: l.pages, finished: l.pages >= l.wanted, seconds: l.lastPage.Sub(l.began).Seconds(), idle: time.Since(l.lastPage)}
}
