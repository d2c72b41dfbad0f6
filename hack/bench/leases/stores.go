package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
)

const storeClients, loadedLeases = 64, 100_000

// openStore returns the store at location, which is the path of a file, the address of a Valkey, or
// empty for none.
func openStore(location, installation string) store.Store {
	switch {
	case location == "":
		return nil
	case strings.HasPrefix(location, "/"):
		return file.New(location + "." + installation)
	}
	return valkey.New(valkey.Config{Addresses: []string{location}}, installation)
}

// measureStores compares servers with a store to one without, and times the loading of each store.
func measureStores(ctx context.Context, f harness.Figures) error {
	return harness.InSandbox(func(sandbox *harness.Sandbox) error {
		address, err := sandbox.Valkey()
		if err != nil {
			return err
		}
		for _, s := range []struct{ name, location string }{{"valkey", address}, {"file", sandbox.File("leases")}} {
			if err := errors.Join(measureLoad(ctx, f, s.name, s.location), compareStore(ctx, f, s.name, s.location)); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		return nil
	})
}

func compareStore(ctx context.Context, f harness.Figures, name, location string) error {
	load, err := start(ctx, "load")
	if err != nil {
		return err
	}

	b := bench{Figures: f}
	if b.api, err = startServer(ctx, load, "api", location); err != nil {
		return err
	}
	if b.ref, err = startServer(ctx, load, "api"); err != nil {
		return err
	}

	for i := range runs + 1 {
		closed := order{Op: opPair, Conns: storeClients, For: harness.Longer(time.Second)}
		with, without, err := b.both(i%2, closed, closed)
		if err != nil {
			return err
		}
		rate := float64(with.Ops) / with.Took.Seconds()

		open := order{Op: opPair, Conns: storeClients, For: harness.Longer(time.Second), Rate: rate / 2, Seed: uint64(i)}
		slow, fast, err := b.both(i%2, open, open)
		if err != nil {
			return err
		}

		if i > 0 { // The first round warms up.
			f.Add(name+"_throughput_ratio", rate/(float64(without.Ops)/without.Took.Seconds()))
			f.Add(name+"_rate", rate)
			f.Add(name+"_added_p99_micros", float64((harness.P99(slow.Latencies) - harness.P99(fast.Latencies)).Microseconds()))
		}
	}
	return errors.Join(load.End(), b.api.End(), b.ref.End())
}

// measureLoad fills a store with live leases, and measures how long a new ledger takes until it serves.
func measureLoad(ctx context.Context, f harness.Figures, name, location string) error {
	proxies := newFleet(fleetSize, smallPool, 0)
	err := withLedger(ctx, proxies, location, func(l *lease.Ledger) error {
		var workers errgroup.Group
		for range 1000 {
			workers.Go(func() (err error) {
				for i := 0; i < loadedLeases/1000 && err == nil; i++ {
					_, err = l.Acquire(ctx, leaseRequest(lease.Query{Target: coolTarget}, time.Hour))
				}
				return err
			})
		}
		return workers.Wait()
	})

	for i := 0; i < runs && err == nil; i++ {
		before, began := liveHeap(), time.Now()
		err = withLedger(ctx, proxies, location, func(l *lease.Ledger) error {
			f.Add(name+"_load_seconds", time.Since(began).Seconds())
			if f.Add("lease_heap_bytes", float64(liveHeap()-before)/loadedLeases); l.Live() != loadedLeases {
				return fmt.Errorf("%d of %d leases were loaded", l.Live(), loadedLeases)
			}
			return nil
		})
	}
	return err
}

func liveHeap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// withLedger calls use once a new ledger has loaded the store.
func withLedger(ctx context.Context, proxies *fleet.Store, location string, use func(*lease.Ledger) error) error {
	l, err := lease.New(lease.Options{Fleet: proxies, Clock: clock.RealClock{}, Store: openStore(location, "loaded"), MaxLive: loadedLeases})
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- l.Start(ctx) }()
	if err = awaitStore(l); err == nil {
		err = use(l)
	}

	stop()
	return errors.Join(err, <-ended)
}

// awaitStore waits for the first attempt to load, and fails if the ledger would serve from memory
// alone.
func awaitStore(l *lease.Ledger) error {
	for tick, deadline := time.Tick(time.Millisecond), time.Now().Add(time.Minute); !l.Ready() && time.Now().Before(deadline); {
		<-tick
	}
	return storeProblem(l)
}

func storeProblem(l *lease.Ledger) error {
	if s := l.Stats().Store; s != nil && (!s.Up || s.Failures > 0) {
		return fmt.Errorf("the store is not working: %+v", *s)
	}
	return nil
}
