package lease

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"
)

// leaseAndRelease returns the ID of a lease that has ended just now.
func leaseAndRelease(t *testing.T, l *Ledger) string {
	t.Helper()
	// Each request brings a target of its own from the wire.
	got, err := l.Acquire(t.Context(), Request{
		Target: strings.Clone("shop.example"), TTL: time.Minute, Principal: "me",
	})
	if err = errors.Join(err, l.Release(got.ID, "me")); err != nil {
		t.Fatal(err)
	}
	return got.ID
}

// Each ended lease is forgotten at its own time, although its memory is freed together with that of
// others.
func TestEachEndedLeaseIsForgottenAtItsOwnTime(t *testing.T) {
	const window, step = 10 * time.Minute, 100 * time.Millisecond
	f := newFixture(t, func(o *Options) { o.CooldownWindow = window })
	f.put("a")
	var ids []string
	for range 3*generationSize + 7 {
		f.clock.Step(step)
		ids = append(ids, leaseAndRelease(t, f.ledger))
	}

	for i, id := range ids {
		age := time.Duration(len(ids)-1-i) * step
		if err := f.ledger.Report(context.Background(), id,
			Report{Principal: "me", Result: ResultOK}); (err == nil) != (age < window) {
			t.Fatalf("a report %s after the end: %v", age, err)
		}
		if err := f.ledger.Report(context.Background(), id, Report{
			Principal: "another", Result: ResultOK,
		}); !errors.Is(err, ErrUnknownLease) {
			t.Fatalf("another's report: %v", err)
		}
	}
}

func TestBeyondTheBoundTheOldestEndedLeasesAreForgotten(t *testing.T) {
	const most = 160
	f := newFixture(t, func(o *Options) { o.MaxRemembered = most })
	f.put("a")
	var ids []string
	for range 3*most + 1 {
		ids = append(ids, leaseAndRelease(t, f.ledger))
	}

	for i, id := range ids {
		err := f.ledger.Report(context.Background(), id, Report{Principal: "me", Result: ResultOK})
		if later := len(ids) - 1 - i; later >= most && err == nil || later < most*9/10 && err != nil {
			t.Fatalf("a report after %d later leases: %v", later, err)
		}
	}
}

// The figures in docs/operations/sizing.md rely on the size that this test checks.
func TestEndedLeasesAreSmall(t *testing.T) {
	const n, bytesEach = 10 * generationSize, 64
	f := newFixture(t)
	f.put("a")
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range n {
		leaseAndRelease(t, f.ledger)
	}

	if got := (heap() - before) / n; got > bytesEach {
		t.Errorf("%d bytes for each, want at most %d", got, bytesEach)
	}
	runtime.KeepAlive(f)
}
