package lease

import (
	"context"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func poolIn(country, poolName string) Pool {
	return Pool{
		Key: name(poolName), Empty: true,
		Placements: map[string]map[string]string{"default": {"country": country}},
	}
}

func askIn(country string) Request {
	return Request{Selector: map[string]string{"country": country}, TTL: time.Minute}
}

func TestDemand_AWaitingRequestCountsForTheFirstPoolThatCanGrow(t *testing.T) {
	t.Parallel()
	woken := make(chan types.NamespacedName, 1)
	f := newFixture(t, func(o *Options) { o.OnDemand = func(pool types.NamespacedName) { woken <- pool } })
	hidden, b, c := poolIn("de", "a"), poolIn("de", "b"), poolIn("de", "c")
	hidden.Key.Namespace = "other"
	for _, p := range []Pool{c, hidden, poolIn("fr", "a"), b} {
		f.ledger.SetPool(p)
	}

	req := askIn("de")
	req.Namespaces, req.Wait = []string{"ns"}, time.Minute
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := f.ledger.Acquire(ctx, req)
		done <- err
	}()

	if got := eventually.Receive(t, "a pool is woken", woken); got != b.Key {
		t.Errorf("%s was woken, want %s", got, b.Key)
	}

	wantWaiting := func(want ...int) {
		t.Helper()
		var got []int
		for _, key := range []types.NamespacedName{hidden.Key, name("a"), b.Key, c.Key} {
			demand, _ := f.ledger.Observe(key, nil)
			got = append(got, demand.Waiting)
		}

		if !slices.Equal(got, want) {
			t.Errorf("the pools have %v waiting requests, want %v", got, want)
		}
	}

	wantWaiting(0, 0, 1, 0)
	b.Full = true
	f.ledger.SetPool(b)
	wantWaiting(0, 0, 0, 1)
	cancel()
	<-done
	wantWaiting(0, 0, 0, 0)
}

func TestDemand_ARefusalWakesOnlyAnEmptyPool(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	busy, empty := poolIn("de", "a"), poolIn("de", "b")
	busy.Empty = false
	f.ledger.SetPool(busy)
	f.ledger.SetPool(empty)
	if refused := f.refused(t, askIn("fr")); refused.Temporary() {
		t.Error("waiting is said to help although no pool matches")
	}
	if refused := f.refused(t, askIn("de")); !refused.Temporary() {
		t.Error("waiting is said to be useless although a pool matches")
	}

	for _, p := range []Pool{busy, empty} {
		if demand, _ := f.ledger.Observe(p.Key, nil); demand.LastRefused.IsZero() == p.Empty {
			t.Errorf("%s has the demand %+v", p.Key, demand)
		}
	}

	f.ledger.RemovePool(busy.Key)
	f.ledger.RemovePool(empty.Key)
	if refused := f.refused(t, askIn("de")); refused.Temporary() {
		t.Error("waiting is said to help after the pools were removed")
	}
}

func TestDemand_AnEncryptedPoolGrowsOnlyForRequestsThatCanUseIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pool := poolIn("de", "a")
	pool.Encrypted = true
	f.ledger.SetPool(pool)
	req := askIn("de")
	if refused := f.refused(t, req); refused.Expected || !refused.OtherScheme {
		t.Errorf("a request for http got %#v", refused)
	}

	req.Schemes = SchemeHTTPS
	if refused := f.refused(t, req); !refused.Expected || refused.OtherScheme {
		t.Errorf("a request for https got %#v", refused)
	}
}

func TestUse_ClearingACooldownForgetsItsBans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := f.put("p")
	for _, target := range []string{"a.example", "b.example", "b.example"} {
		wantErr(t, "report",
			f.ledger.ReportProxy(context.Background(), key, Report{Result: ResultBanned, Target: target}), nil)
	}

	wantErr(t, "clearing", f.ledger.ClearCooldowns(context.Background(), key, "b.example"), nil)
	if _, uses := f.ledger.Observe(name("pool"), []string{"p"}); uses[0].Bans != 1 {
		t.Errorf("the proxy has %d bans, want 1", uses[0].Bans)
	}
}
