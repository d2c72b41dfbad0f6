package lease

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

func TestCutOff_OnlyCappedProxiesAreWithheldAndTheStoreIsStillWritten(t *testing.T) {
	t.Parallel()
	var cutOff atomic.Bool
	f, _ := twoKinds(t, inFile(t.TempDir()), func(o *Options) {
		o.InTerm = func() bool { return !cutOff.Load() }
		o.SharedStore = true
	})
	viaGateway := askKind("capped")
	viaGateway.Gateway = "g"
	held := f.acquire(t, viaGateway)

	cutOff.Store(true)
	wantErr(t, "a capped lease", f.try(askKind("capped")), ErrCutOff)
	_, err := f.ledger.Renew(t.Context(), held.ID, "crawler", time.Hour)
	wantErr(t, "a capped renewal", err, ErrCutOff)
	extended, err := f.ledger.ReportGateway(t.Context(), GatewayReport{
		Gateway: "g", Extend: map[string]time.Duration{held.ID: time.Hour},
	})
	if ttl, known := extended[held.ID]; err != nil || !known || ttl != 0 {
		t.Errorf("the gateway got %v, %v", extended, err)
	}
	open := f.acquire(t, askKind("open"))
	_, err = f.ledger.Renew(t.Context(), open.ID, "crawler", time.Hour)
	wantErr(t, "an uncapped renewal", err, nil)

	cutOff.Store(false)
	f.acquire(t, askKind("capped"))
	cutOff.Store(true)
	late := f.acquire(t, askKind("open"))
	f.crash()
	cutOff.Store(false)
	f.start(false)
	f.wantLive(held.ID, open.ID, late.ID)
}

// A load would shut out the replica that has taken over.
func TestCutOff_ALeaderDoesNotLoadTheStore(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	f := newStoredFixture(t, nil)
	var asked atomic.Int64
	l, err := New(Options{
		Fleet: f.fleet, Clock: f.clock,
		Store:       valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test"),
		StoreSecret: "cluster",
		MayGrant:    func() bool { return asked.Add(1) > 0 }, InTerm: func() bool { return false },
	})
	wantErr(t, "New", err, nil)

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- l.Start(ctx) }()
	eventually.True(t, "it waits or loads", func() bool { return asked.Load() > 2 || l.Ready() })
	cancel()
	wantErr(t, "Start", <-ended, nil)
	if keys := server.Client.DBSize(t.Context()).Val(); keys > 0 {
		t.Errorf("the store has %d keys", keys)
	}
}

func TestCutOff_WithoutASharedStoreOnlyAStartupHoldWithholdsCappedProxies(t *testing.T) {
	t.Parallel()
	for hold, want := range map[time.Duration]error{0: nil, time.Minute: ErrCutOff} {
		inTerm := true
		f := newStoredFixture(t, nil)
		var err error
		f.ledger, err = New(Options{
			Fleet: f.fleet, Clock: f.clock, StartupHold: hold, InTerm: func() bool { return inTerm },
		})
		wantErr(t, "New", err, nil)
		f.put("capped", kind("capped"), withCap(2))
		f.ledger.Stats() // The hold begins with the first operation.
		f.clock.Step(hold)
		held := f.acquire(t, askKind("capped"))

		inTerm = false
		wantErr(t, fmt.Sprint("a lease with a hold of ", hold), f.try(askKind("capped")), want)
		_, err = f.ledger.Renew(t.Context(), held.ID, "crawler", time.Hour)
		wantErr(t, fmt.Sprint("a renewal with a hold of ", hold), err, want)
	}
}
