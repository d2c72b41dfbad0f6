package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestRetryAfterIsHonoured(t *testing.T) {
	r := newRig(t)
	r.put("a")
	c := r.client()
	var tries atomic.Int32
	r.on(func(w http.ResponseWriter, req *http.Request, _ http.Handler) bool {
		if !acquiring(req) || tries.Add(1) > 1 {
			return false
		}
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"error":"overloaded","message":"x"}`))
		return true
	})

	start := r.clock.Now()
	done := make(chan *client.Lease, 1)
	go func() {
		l, err := c.Acquire(t.Context(), client.Request{})
		if err != nil {
			t.Error(err)
		}
		done <- l
	}()
	r.step(0, 1) // let time pass only once the client pauses, not during its request
	r.steps(100*time.Millisecond, "the second try", func() bool { return len(done) == 1 })
	if waited := r.clock.Now().Sub(start); waited < 7*time.Second || tries.Load() != 2 {
		t.Errorf("came back after %v, want 7s; %d tries", waited, tries.Load())
	}

	// The client does not begin a pause that is longer than the remaining wait.
	tries.Store(0)
	r.on(func(w http.ResponseWriter, req *http.Request, _ http.Handler) bool {
		tries.Add(1)
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"error":"overloaded","message":"x"}`))
		return true
	})
	_, err := c.Acquire(t.Context(), client.Request{Wait: time.Minute})
	wantIs(t, err, client.ErrOverloaded)
	if tries.Load() != 1 {
		t.Errorf("%d tries", tries.Load())
	}
	r.before.Store(nil)
}

// A lost response must never cause a second lease.
func TestLostAnswersMakeNoSecondLease(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		r.put(name)
	}
	c := r.client(realTime)

	// With this wait, the remaining time soon rounds to another number of seconds. The body of a
	// retry must still be the same.
	r.cutAnswers(3, acquiring)
	l := r.acquire(c, client.Request{Wait: 20*time.Second + 520*time.Millisecond})
	if live := r.ledger.Live(); live != 1 {
		t.Fatalf("%d leases are live", live)
	}
	must(t, l.Release(t.Context()))
	r.wantLive(0)
}

// If the caller gives up before it learns of its lease, the client finds that lease and releases it.
func TestALeaseNobodyHeardOfIsReleased(t *testing.T) {
	for _, wait := range []time.Duration{0, 45 * time.Second} {
		r := newRig(t)
		r.put("a")
		c := r.client(realTime)
		ctx, cancel := context.WithCancel(t.Context())
		var lost atomic.Bool
		r.on(func(_ http.ResponseWriter, req *http.Request, forward http.Handler) bool {
			if lost.Swap(true) {
				return false
			}
			forward.ServeHTTP(httptest.NewRecorder(), req)
			if r.ledger.Live() != 1 {
				t.Error("no lease was made")
			}
			cancel()
			eventually.Holds(func() bool { return r.ledger.Live() == 0 })
			panic(http.ErrAbortHandler)
		})

		_, err := c.Acquire(ctx, client.Request{Wait: wait})
		wantIs(t, err, context.Canceled)
		r.wantLive(0)
	}
}

func TestAStandbyIsLeftForTheLeaderOnANewConnection(t *testing.T) {
	r := newRig(t)
	r.put("a")
	r.leading.Store(false)
	c := r.client(realTime)
	var refused atomic.Int32
	r.on(func(_ http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
		if refused.Add(1) == 4 {
			r.leading.Store(true)
		}
		return false
	})

	l := r.acquire(c, client.Request{})
	r.mu.Lock()
	if len(r.conns) < 4 {
		t.Errorf("%d connections for 4 tries", len(r.conns))
	}
	r.mu.Unlock()

	// Release and report find the leader too.
	r.leading.Store(false)
	refused.Store(0)
	must(t, l.Report(t.Context(), client.ResultOK, ""))
	r.leading.Store(false)
	refused.Store(0)
	must(t, l.Release(t.Context()))
	r.wantLive(0)
}

func TestAStandbyThatStaysIsAnError(t *testing.T) {
	r := newRig(t)
	r.leading.Store(false)
	c := r.client()

	done := make(chan error, 1)
	go func() {
		_, err := c.Acquire(t.Context(), client.Request{})
		done <- err
	}()
	r.steps(time.Second, "giving up", func() bool { return len(done) == 1 })
	wantIs(t, <-done, client.ErrNotLeader)
}

func TestARotatedTokenIsReadAgain(t *testing.T) {
	r := newRig(t)
	r.put("a")
	var calls atomic.Int32
	c := r.client(func(o *client.Options) {
		o.Token, o.TokenSource = "", func(context.Context) (string, error) {
			if calls.Add(1) == 1 {
				return "old", nil
			}
			return testToken, nil
		}
	})

	r.acquire(c, client.Request{})

	bad := r.client(func(o *client.Options) { o.Token = "wrong" })
	_, err := bad.Acquire(t.Context(), client.Request{})
	wantIs(t, err, client.ErrUnauthorized)
	if strings.Contains(err.Error(), "wrong") {
		t.Errorf("the token is in %q", err)
	}
}
