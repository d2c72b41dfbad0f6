package main

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// longestSilence is when the retry loop gives up a try.
	longestSilence = 10 * time.Second
	mostTries      = 20
)

// retryLoop is what a crawler's author writes without a gateway. It takes the living entries in turn, and passes over a failed one for
// 1, 2, 4 … 60 seconds. With a rotating endpoint, each client keeps its connection until a try fails. A page has no timeout.
type retryLoop struct {
	*world

	mu sync.Mutex
	// exits begins with the exit that has been unused for longest. A rotating endpoint has one for each client.
	exits []*loopExit
}

type loopExit struct {
	transport *http.Transport
	wakes     time.Time
	backoff   time.Duration
}

func newRetryLoop(w *world) *retryLoop {
	addresses := w.upstream.Pool.Living
	if w.profile.Rotating {
		addresses = slices.Repeat(addresses, w.clients)
	}
	l := &retryLoop{world: w}
	for _, address := range addresses {
		l.exits = append(l.exits, &loopExit{transport: w.newTransport(w.upstream.URL(address), w.upstream.Authorities)})
	}
	return l
}

func (l *retryLoop) fetch(ctx context.Context, client int, p page) (err error) {
	for range mostTries {
		exit := l.nextExit(client)
		err = l.try(ctx, exit, p)
		l.record(exit, err)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (l *retryLoop) try(ctx context.Context, exit *loopExit, p page) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(longestSilence, cancel)
	defer silence.Stop()
	return l.get(ctx, exit.transport, p, func() { silence.Reset(longestSilence) })
}

// nextExit ignores the backoff if every exit has one.
func (l *retryLoop) nextExit(client int) *loopExit {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.profile.Rotating {
		return l.exits[client]
	}
	i := max(0, slices.IndexFunc(l.exits, func(x *loopExit) bool { return time.Now().After(x.wakes) }))
	exit := l.exits[i]
	l.exits = append(slices.Delete(l.exits, i, i+1), exit)
	return exit
}

func (l *retryLoop) record(exit *loopExit, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		exit.backoff = 0
		return
	}
	exit.backoff = min(max(2*exit.backoff, time.Second), time.Minute)
	exit.wakes = time.Now().Add(exit.backoff)
	if l.profile.Rotating {
		exit.transport.CloseIdleConnections()
	}
}
