package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// loop executes one order on several connections.
type loop struct {
	order
	g     *generator
	start time.Time
	// due has the arrival times of an open loop, relative to start.
	due  []time.Duration
	next atomic.Int64

	mu        sync.Mutex // guards the fields below, and g.kept
	latencies []time.Duration
	ops       int64
	bytes     int
}

func newLoop(o order, g *generator) *loop {
	l := &loop{order: o, g: g, start: time.Now()}
	if o.Op == opRelease {
		l.Count = int64(len(g.kept))
	}

	// Both servers get the same arrivals. The arrivals are independent of each other, like those of
	// many clients.
	r := rand.New(rand.NewPCG(1, o.Seed))
	for at := 0.0; o.Rate > 0 && at < o.For.Seconds(); at += r.ExpFloat64() / o.Rate {
		l.due = append(l.due, time.Duration(at*float64(time.Second)))
	}
	return l
}

func (l *loop) result() result {
	if l.Op == opRelease {
		l.g.kept = nil
	}
	return result{Ops: l.ops, Took: time.Since(l.start), Latencies: l.latencies, Bytes: l.bytes}
}

// work performs operations on c until the order is complete.
func (l *loop) work(ctx context.Context, c *harness.Conn) error {
	w := worker{loop: l, Conn: c}
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.latencies = append(l.latencies, w.latencies...)
		l.ops += w.ops
		l.g.kept = append(l.g.kept, w.kept...)
		l.bytes = max(l.bytes, w.bytes)
	}()

	for i := l.next.Add(1) - 1; l.Op != opNone && ctx.Err() == nil; i = l.next.Add(1) - 1 {
		if l.Count > 0 && i >= l.Count || l.Rate > 0 && i >= int64(len(l.due)) {
			return nil
		}
		if err := w.operate(ctx, l.arrival(i), i); err != nil {
			return fmt.Errorf("%s: %w", l.Op, err)
		}
	}
	return nil
}

// arrival waits until the i-th operation is due, and returns the time from which its latency
// counts. If the connection was free in time, a delay of the generator's own timer does not count
// against the server.
func (l *loop) arrival(i int64) time.Time {
	if l.Rate <= 0 {
		return time.Now()
	}

	due := l.start.Add(l.due[i])
	wait := time.Until(due)
	if wait <= 0 {
		return due
	}
	<-time.After(wait)
	return time.Now()
}

// worker holds one connection and its results.
type worker struct {
	*loop
	*harness.Conn
	latencies []time.Duration
	ops       int64
	kept      []string
	bytes     int
}

const (
	largeBody = `{"selector":{"pool":"large"},"namespace":"crawl","ttlSeconds":300,"target":"shop.example","prefer":"latency"}`
	smallBody = `{"selector":{"pool":"small"},"namespace":"crawl","ttlSeconds":300,"target":"shop.example","prefer":"latency"}`
	// holdBody asks for a lease that lasts for the whole measurement, and that is never released.
	holdBody = `{"selector":{"pool":"small"},"namespace":"crawl","ttlSeconds":3600,"target":"shop.example","prefer":"latency"}`
	listPath = "/v1/proxies?limit=500"
)

var (
	acquireLarge = harness.Request(http.MethodPost, "/v1/leases", largeBody)
	acquireSmall = harness.Request(http.MethodPost, "/v1/leases", smallBody)
	acquireHeld  = harness.Request(http.MethodPost, "/v1/leases", holdBody)
	listPage     = harness.Request(http.MethodGet, listPath, "")
)

// operate performs one operation. The latency of its first call is measured from the time from.
func (w *worker) operate(ctx context.Context, from time.Time, i int64) error {
	var err error
	switch w.Op {
	case opPair, opTwice, opAcquire:
		err = w.Call(acquireLarge, http.StatusCreated)
	case opHold:
		err = w.hold(ctx)
	case opRefused:
		err = w.Call(acquireSmall, http.StatusConflict)
	case opList:
		err = w.Call(listPage, http.StatusOK)
	case opRelease:
		err = w.release(w.g.kept[i])
	}
	if err != nil {
		return err
	}

	if w.Rate > 0 {
		w.latencies = append(w.latencies, time.Since(from))
	}
	w.ops, w.bytes = w.ops+1, w.Body.Len()

	switch w.Op {
	case opTwice:
		return w.Call(acquireLarge, http.StatusCreated)
	case opAcquire:
		id, err := w.LeaseID()
		w.kept = append(w.kept, id)
		return err
	case opPair:
		id, err := w.LeaseID()
		if err != nil {
			return err
		}
		return w.release(id)
	}
	return nil
}

// hold acquires a lease in the small pool, and retries after a rejection until ctx ends. The last
// proxy with a free slot may be the one that changeVerdicts has just made unhealthy.
func (w *worker) hold(ctx context.Context) error {
	for {
		err := w.Call(acquireHeld, http.StatusCreated)
		if w.Status != http.StatusConflict || ctx.Err() != nil {
			return err
		}
	}
}

func (w *worker) release(id string) error {
	return w.Call(harness.Request(http.MethodDelete, "/v1/leases/"+id, ""), http.StatusNoContent)
}
