package lease

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// twoKinds returns a running ledger with a proxy of the kind capped, which takes two leases, and
// one of the kind open.
func twoKinds(
	t *testing.T, open func() store.Store, change ...func(*Options),
) (f *storedFixture, capped fleet.LeaseKey) {
	t.Helper()
	f = newStoredFixture(t, open)
	for _, c := range change {
		f.change = c
	}
	f.start(false)
	t.Cleanup(f.crash)
	f.awaitStore(true)
	f.put("open", kind("open"))
	return f, f.put("capped", kind("capped"), withCap(2))
}

func (f *storedFixture) wantLive(ids ...string) {
	f.t.Helper()
	for _, id := range ids {
		if _, err := f.ledger.Get(id, "crawler"); err != nil {
			f.t.Fatalf("lease %s: %v", id, err)
		}
	}
}

func (f *storedFixture) try(req Request) error {
	_, err := f.ledger.Acquire(context.Background(), req)
	return err
}

func TestStore_WhatIsAcknowledgedSurvivesACrash(t *testing.T) {
	t.Parallel()
	f, _ := twoKinds(t, inFile(t.TempDir()))
	restart := func() { f.crash(); f.start(false) }
	first, second := f.acquire(t, askKind("capped")), f.acquire(t, askKind("capped"))
	restart()
	f.wantLive(first.ID, second.ID)

	// The grant commits the release that made room for it.
	wantErr(t, "release", f.ledger.Release(first.ID, "crawler"), nil)
	third := f.acquire(t, askKind("capped"))
	restart()
	if f.wantLive(second.ID, third.ID); f.ledger.Live() != 2 {
		t.Fatalf("%d leases are live on a proxy with a cap of 2", f.ledger.Live())
	}

	_, err := f.ledger.Renew(t.Context(), second.ID, "crawler", time.Hour)
	wantErr(t, "renewal", err, nil)
	restart()
	f.clock.Step(5 * time.Minute)
	f.wantLive(second.ID)

	f.report(t, first, "")
	restart()
	if refused := f.refused(t, askKind("capped")); refused.InCooldown != 1 {
		t.Errorf("after a late report: %v", &refused)
	}
}

func TestStore_WhileItIsDownOnlyCappedProxiesAreWithheld(t *testing.T) {
	t.Parallel()
	for fault, inject := range map[string]func(*faulty) (repair func()){
		"down": func(s *faulty) func() { s.down.Store(true); return func() { s.down.Store(false) } },
		"hung": func(s *faulty) func() { s.hang.Lock(); return s.hang.Unlock },
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			f, _ := twoKinds(t, inFile(t.TempDir()))
			viaGateway := askKind("capped")
			viaGateway.Gateway = "g"
			held := f.acquire(t, viaGateway)
			f.shutDown()
			f.change = func(o *Options) {
				o.StoreTimeout = map[string]time.Duration{"down": time.Minute, "hung": 500 * time.Millisecond}[fault]
			}
			f.start(false)
			f.awaitStore(true)
			repair := sync.OnceFunc(inject(f.store))
			defer repair()

			for range 2 { // the first request finds out, and the second knows
				wantErr(t, "a capped lease", f.try(askKind("capped")), ErrStoreUnavailable)
			}
			_, err := f.ledger.Renew(t.Context(), held.ID, "crawler", time.Hour)
			wantErr(t, "a capped renewal", err, ErrStoreUnavailable)
			extended, err := f.ledger.ReportGateway(t.Context(), GatewayReport{
				Gateway: "g", Extend: map[string]time.Duration{held.ID: time.Hour},
			})
			if ttl, known := extended[held.ID]; err != nil || !known || ttl != 0 {
				t.Errorf("the gateway got %v, %v", extended, err)
			}
			f.acquire(t, askKind("open"))
			f.acquire(t, askKind("open"))
			open := f.acquire(t, ask("")) // although the capped proxy has fewer leases
			f.report(t, open, "x.example")
			for range 100 {
				wantErr(t, "release", f.ledger.Release(f.acquire(t, askKind("open")).ID, "crawler"), nil)
			}
			if pending := f.ledger.Stats().Store.Pending; pending > 10 {
				t.Errorf("%d entries are pending", pending)
			}

			repair()
			f.awaitStore(true)
			f.crash()
			f.change = func(*Options) {}
			f.start(false)
			f.wantLive(held.ID, open.ID)
			f.acquire(t, askKind("capped")) // the refused requests have left no lease
			if stats := f.ledger.Stats(); stats.Cooldowns != 1 {
				t.Errorf("%d cooldowns are left", stats.Cooldowns)
			}
		})
	}
}

func TestStore_ALeaderThatCannotLoadWithholdsCapsAndDrainsAndMergesLater(t *testing.T) {
	t.Parallel()
	f, capped := twoKinds(t, inFile(t.TempDir()))
	session := askKind("open")
	session.Session.ID = "cart"
	old := []string{f.acquire(t, askKind("capped")).ID, f.acquire(t, askKind("capped")).ID, f.acquire(t, session).ID}
	f.crash()
	f.start(true)
	wantErr(t, "a capped lease", f.try(askKind("capped")), ErrStoreUnavailable)
	if f.ledger.Withdraw(capped) == 0 {
		t.Error("a drain ends although the store may have leases")
	}
	f.ledger.Readmit(capped)
	moved, shown := f.acquire(t, session), f.ledger.Epoch()

	f.store.down.Store(false)
	f.awaitStore(true)
	for range 2 {
		f.wantLive(append(old, moved.ID)...)
		if refused := f.refused(t, askKind("capped")); refused.AtCapacity != 1 ||
			f.ledger.Epoch() != shown || f.ledger.SessionLease("crawler", "cart") != moved.ID {
			t.Fatalf("the proxy is not full (%v), or the epoch or the session has changed", &refused)
		}
		f.crash()
		f.start(false)
	}
	f.wantLogged("the lease store is available again", 1)

	f.store.down.Store(true)
	f.acquire(t, askKind("open"))
	f.shutDown()
	f.wantLogged("stopping with changes that the lease store does not have", 1)
}

func TestStore_ABriefFaultAtTheStartKeepsTheEpoch(t *testing.T) {
	t.Parallel()
	open := inFile(t.TempDir())
	f, _ := twoKinds(t, open)
	before := f.ledger.Epoch()
	f.crash()
	f.open = func() store.Store { return &failsOnce{Store: open()} }
	if f.start(false); f.ledger.Epoch() != before {
		t.Error("the epoch has changed")
	}
}

func TestStore_ALateLoadEndsTheHoldUnlessTheStoreHasOneOrIsEmpty(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	f.change = func(o *Options) { o.StartupHold = time.Hour }
	f.put("capped", kind("capped"), withCap(2))
	startLate := func() {
		f.start(true)
		f.store.down.Store(false)
		f.awaitStore(true)
	}

	startLate()
	defer f.crash()
	f.refused(t, askKind("capped"))
	f.crash()

	f.clock.Step(40 * time.Minute)
	startLate()
	f.refused(t, askKind("capped"))
	f.clock.Step(20 * time.Minute)
	f.acquire(t, askKind("capped"))
	f.crash()

	startLate()
	f.acquire(t, askKind("capped"))
}

type failsOnce struct {
	store.Store
	failed bool
}

func (s *failsOnce) Load(ctx context.Context, each func([]store.Entry)) (store.Loaded, error) {
	if !s.failed {
		s.failed = true
		return store.Loaded{}, errInjected
	}
	return s.Store.Load(ctx, each)
}

func TestStore_ClusterModeStopsTheLedger(t *testing.T) {
	t.Parallel()
	s := valkey.New(valkey.Config{Addresses: []string{valkeytest.NewCluster(t).Address}}, "test")
	l, err := New(Options{
		Fleet: fleet.NewStore(), Clock: clocktesting.NewFakeClock(epoch), Store: s,
		StoreSecret: "cluster", StoreTimeout: time.Minute,
	})
	wantErr(t, "New", err, nil)
	eventually.Returns(t, "the ledger", func() { err = l.Start(t.Context()) })
	wantErr(t, "Start", err, store.ErrClusterMode)
}

func TestStore_ALeaderWhoseStoreHangsAtTheStartServesWithoutIt(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	f := newStoredFixture(t, func() store.Store {
		return valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test")
	})
	f.change = func(o *Options) { o.StoreTimeout = 200 * time.Millisecond }
	f.put("open")
	wantErr(t, "stopping the server", server.Process.Signal(syscall.SIGSTOP), nil)
	f.start(false)
	defer f.crash()
	f.acquire(t, ask(""))
	wantErr(t, "continuing the server", server.Process.Signal(syscall.SIGCONT), nil)
	f.awaitStore(true)
}

func TestStore_AFlushIsRewrittenAndATotalLossStartsANewEpoch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	flush := func() { wantErr(t, "removing the file", os.Remove(filepath.Join(dir, "leases.db")), nil) }
	f, _ := twoKinds(t, inFile(dir))
	f.change = func(o *Options) { o.StartupHold = 30 * time.Second }
	before, first := f.ledger.Epoch(), f.acquire(t, askKind("capped"))
	flush()
	second := f.acquire(t, askKind("open"))
	f.crash()
	f.start(false)
	f.wantLive(first.ID, second.ID)
	f.acquire(t, askKind("capped")) // nothing was lost, so there is no hold
	if f.wantLogged("is being rewritten from memory", 1); f.ledger.Epoch() != before ||
		!f.ledger.Stats().Store.LostAt.IsZero() {
		t.Error("the ledger takes a rewritten store for a lost one")
	}

	f.crash()
	flush()
	f.start(false)
	if f.wantLogged("is empty although there are proxies", 1); f.ledger.Epoch() == before ||
		f.ledger.Stats().Store.LostAt.IsZero() {
		t.Error("the ledger does not show the loss")
	}
	f.acquire(t, askKind("open"))
	for range 2 { // the hold outlasts another restart
		f.refused(t, askKind("capped"))
		f.crash()
		f.start(false)
	}
	f.clock.Step(30 * time.Second)
	f.acquire(t, askKind("capped"))
}

func TestStore_ALeaderThatHasBeenReplacedGrantsNothing(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	open := func() store.Store { return valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test") }
	old, _ := twoKinds(t, open)
	twoKinds(t, open)
	wantErr(t, "an uncapped lease", old.try(askKind("open")), ErrMayNotGrant)
	wantErr(t, "Start", eventually.Receive(t, "the old ledger stops", old.ended), store.ErrFenced)
	old.stop()
	if old.stop = nil; server.Client.DBSize(t.Context()).Val() != 1 {
		t.Error("the old leader has written an entry")
	}
}

func TestStore_AGatewaysVersionFromTheLastLeaderAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	f, capped := twoKinds(t, inFile(t.TempDir()))
	for range 8 { // the next leader's versions can be higher or lower
		feed := f.ledger.Follow("g")
		version := feed.Take().Version + 100
		feed.Close()
		f.crash()
		f.start(false)
		f.ledger.Withdraw(capped)

		_, err := f.ledger.ReportGateway(t.Context(), GatewayReport{Gateway: "g", Version: version})
		if wantErr(t, "the report", err, nil); f.ledger.Withdraw(capped) == 0 {
			t.Fatal("the drain has ended before the gateway has heard of it")
		}
	}
}
