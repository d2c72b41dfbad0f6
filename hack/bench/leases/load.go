package main

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// The operations of a load.
const (
	opNone    = "none"    // send only the background lists
	opPair    = "pair"    // acquire and release, which is compared with opTwice
	opTwice   = "twice"   // two calls of the reference
	opAcquire = "acquire" // acquire and keep the lease
	opRelease = "release" // release all leases that opAcquire has kept
	opHold    = "hold"    // acquire from the small pool and never release
	opRefused = "refused" // acquire from the small pool and expect a rejection
	opList    = "list"    // list one page
)

// order is the command for the load generator. Conns connections repeat Op until the time For has
// passed or they have done it Count times. They run in a closed loop, or, if Rate is set, in an
// open loop with that many operations a second. In the background, the generator requests Lists
// lists a second.
type order struct {
	Addr  string
	Op    string
	Conns int
	For   time.Duration
	Count int64
	Rate  float64
	Seed  uint64
	Lists float64
}

// result says how many operations were done in how much time. Latencies has the time of the first
// call of each operation in an open loop. Bytes is the size of the response to a first call.
type result struct {
	Ops       int64
	Took      time.Duration
	Latencies []time.Duration
	Bytes     int
}

// generator is the load generator process.
type generator struct {
	conns map[string][]*harness.Conn
	// kept are the leases acquired and not released.
	kept []string
}

// generate executes orders until standard input ends.
func generate(ctx context.Context) error {
	g := &generator{conns: map[string][]*harness.Conn{}}
	return harness.Obey(harness.Nothing{}, func(o order) (result, error) { return g.run(ctx, o) })
}

// connected returns n connections to addr. It reuses those of earlier orders.
func (g *generator) connected(ctx context.Context, addr string, n int) ([]*harness.Conn, error) {
	for len(g.conns[addr]) < n {
		c, err := harness.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		g.conns[addr] = append(g.conns[addr], c)
	}
	return g.conns[addr][:n], nil
}

func (g *generator) run(ctx context.Context, o order) (result, error) {
	conns, err := g.connected(ctx, o.Addr, o.Conns+1)
	if err != nil {
		return result{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, o.For)
	defer cancel()
	beside := make(chan error, 1)
	go func() { beside <- list(ctx, conns[0], o.Lists) }()

	l := newLoop(o, g)
	var workers sync.WaitGroup
	errs := make([]error, 1+o.Conns)
	for i, c := range conns[1:] {
		workers.Go(func() { errs[1+i] = l.work(ctx, c) })
	}
	workers.Wait()

	if o.Op == opNone {
		<-ctx.Done()
	}
	cancel()
	errs[0] = <-beside
	return l.result(), errors.Join(errs...)
}

// list asks for lists at a rate until ctx ends.
func list(ctx context.Context, c *harness.Conn, rate float64) error {
	if rate <= 0 {
		return nil
	}

	tick := time.NewTicker(time.Duration(float64(time.Second) / rate))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := c.Call(harness.Request(http.MethodGet, listPath, ""), http.StatusOK); err != nil {
			return err
		}
	}
}
