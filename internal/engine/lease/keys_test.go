package lease

import (
	"context"
	"sync"
	"testing"
	"time"
)

func TestARequestWithAKeyYieldsOneLease(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	keyed := func(principal string, body byte) Request {
		r := ask("")
		r.Principal, r.Key, r.Body = principal, "key", [32]byte{body}
		return r
	}
	first := f.acquire(t, keyed("crawler", 1))
	if again := f.acquire(t, keyed("crawler", 1)); again.ID != first.ID {
		t.Errorf("the same request got %s and then %s", first.ID, again.ID)
	}
	if other := f.acquire(t, keyed("another", 1)); other.ID == first.ID {
		t.Error("another principal got the same lease")
	}

	_, err := f.ledger.Acquire(t.Context(), keyed("crawler", 2))
	wantErr(t, "another body", err, ErrKeyReused)
	wantErr(t, "Release", f.ledger.Release(first.ID, first.Principal), nil)
	second := f.acquire(t, keyed("crawler", 2))
	if second.ID == first.ID {
		t.Error("a lease came back after its release")
	}

	f.clock.Step(time.Minute)
	if third := f.acquire(t, keyed("crawler", 2)); third.ID == second.ID {
		t.Error("a lease came back after its expiry")
	}

	f.put("a", attempt(2))
	f.acquire(t, keyed("crawler", 3)) // its proxy is gone, and with it the lease and the key
	if n := len(f.ledger.leases.byKey); n != 1 {
		t.Errorf("%d keys, want 1", n)
	}
}

func TestARequestThatWaitsTwiceYieldsOneLease(t *testing.T) {
	waiting(t, func(t *testing.T, w *waitRoom) {
		w.put("a", withCap(2))
		one, two := w.acquire(t, ask("")), w.acquire(t, ask(""))
		req := patient("", 30*time.Second)
		req.Key = "key"
		out := make(chan served, 2)
		ctx, cancel := context.WithCancel(t.Context())
		w.send(ctx, "first", req, out)
		w.send(t.Context(), "second", req, out)
		w.release(one)

		a := <-out
		w.release(two)
		b := <-out
		if a.err != nil || b.err != nil || a.lease.ID != b.lease.ID || w.ledger.Live() != 1 {
			t.Errorf("%s: %v, %s: %v, %d live leases", a.lease.ID, a.err, b.lease.ID, b.err, w.ledger.Live())
		}
		cancel()
	})
}

func TestAcquire_RepeatedKeyWithoutAWaitWithdrawsOnlyItsOwnRequest(t *testing.T) {
	waiting(t, func(t *testing.T, w *waitRoom) {
		w.put("a", withCap(1))
		held := w.acquire(t, ask(""))
		keyed := func(principal, key string, wait time.Duration) Request {
			req := patient("", wait)
			req.Principal, req.Key = principal, key
			return req
		}

		out := make(chan served, 4)
		w.send(t.Context(), "withdrawn", keyed("crawler", "key", time.Minute), out)
		w.send(t.Context(), "another principal", keyed("another", "key", time.Minute), out)
		w.send(t.Context(), "another key", keyed("crawler", "other", time.Minute), out)
		w.send(t.Context(), "no key", keyed("crawler", "", time.Minute), out)
		for _, key := range []string{"key", ""} {
			if _, err := w.ledger.Acquire(t.Context(), keyed("crawler", key, 0)); err == nil {
				t.Fatal("a busy proxy was leased")
			}
		}

		wantErr(t, "the withdrawn request", (<-out).err, context.Canceled)
		for _, want := range []string{"another principal", "another key", "no key"} {
			w.release(held)
			got := <-out
			if got.name != want || got.err != nil {
				t.Fatalf("the request with %s has ended with %v, want a lease for that with %s", got.name, got.err, want)
			}
			held = got.lease
		}
	})
}

func TestAcquire_RepeatedKeyGetsANewLeaseWhenItsProxyIsReplacedDuringTheCall(t *testing.T) {
	meanwhile := func() {}
	f := newFixture(t, func(o *Options) {
		// The ledger asks this after it has read the fleet's changes and before it looks the key up.
		o.MayGrant = func() bool { meanwhile(); return true }
	})
	f.put("a")

	req := ask("")
	req.Key = "key"
	first := f.acquire(t, req)
	meanwhile = sync.OnceFunc(func() { f.put("a", attempt(2)) })
	if second := f.acquire(t, req); second.ID == first.ID || second.Proxy.Attempt != 2 {
		t.Errorf("got the lease %s on attempt %d, want a new lease on attempt 2", second.ID, second.Proxy.Attempt)
	}
}
