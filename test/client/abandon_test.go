package client_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// slowRequest is a request for a lease whose client the server never sees disconnect.
type slowRequest struct {
	// intercepted is closed when the request has reached the interceptor.
	intercepted chan struct{}
	// served is closed when the server has responded to it.
	served chan struct{}
}

// slowDown makes the next request for a lease a slowRequest, which is forwarded once proceed is
// closed. All other requests go to others.
func (r *rig) slowDown(proceed <-chan struct{}, others func(http.ResponseWriter, *http.Request, http.Handler)) slowRequest {
	slow := slowRequest{intercepted: make(chan struct{}), served: make(chan struct{})}
	var taken atomic.Bool
	r.on(func(w http.ResponseWriter, req *http.Request, forward http.Handler) bool {
		if !acquiring(req) || taken.Swap(true) {
			others(w, req, forward)
			return true
		}

		defer close(slow.served)
		body, _ := io.ReadAll(req.Body)
		req = req.WithContext(r.t.Context())
		req.Body = io.NopCloser(bytes.NewReader(body))
		close(slow.intercepted)
		r.await(proceed)
		forward.ServeHTTP(w, req)
		return true
	})
	return slow
}

// await blocks until event is closed or the test ends.
func (r *rig) await(event <-chan struct{}) {
	select {
	case <-event:
	case <-r.t.Context().Done():
	}
}

// startWaiting calls Acquire with a long wait, and returns the channel for its error.
func startWaiting(ctx context.Context, c *client.Client) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.Acquire(ctx, client.Request{Wait: time.Hour})
		result <- err
	}()
	return result
}

func atOnce() <-chan struct{} {
	event := make(chan struct{})
	close(event)
	return event
}

func passOn(w http.ResponseWriter, req *http.Request, forward http.Handler) {
	forward.ServeHTTP(w, req)
}

func (r *rig) wantNothingLeft() {
	r.t.Helper()
	if live, waiting := r.ledger.Live(), r.ledger.Waiting(); live != 0 || waiting != 0 {
		r.t.Errorf("%d leases are live, and %d requests wait", live, waiting)
	}
}

func TestClose_LeavesNoLeaseIfTheServerMissesTheDisconnect(t *testing.T) {
	r := newRig(t)
	r.put("a")
	c := r.client(realTime)
	r.acquire(c, client.Request{})

	// The release arrives only after the client has looked for a lease of the waiting request.
	looked := make(chan struct{})
	hasLooked := sync.OnceFunc(func() { close(looked) })
	r.slowDown(atOnce(), func(w http.ResponseWriter, req *http.Request, forward http.Handler) {
		if acquiring(req) {
			defer hasLooked()
		} else {
			r.await(looked)
		}
		forward.ServeHTTP(w, req)
	})
	waiting := startWaiting(t.Context(), c)
	eventually.True(t, "the waiting request", func() bool { return r.ledger.Waiting() == 1 })

	must(t, c.Close(t.Context()))
	wantIs(t, <-waiting, client.ErrClosed)
	r.wantNothingLeft()
}

func TestAcquire_CanceledWaitGetsNoProxyThatIsFreedLater(t *testing.T) {
	r := newRig(t)
	r.put("a")
	held := r.acquire(r.client(realTime), client.Request{})
	r.slowDown(atOnce(), passOn)

	c := r.client(realTime)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	waiting := startWaiting(ctx, c)
	eventually.True(t, "the waiting request", func() bool { return r.ledger.Waiting() == 1 })
	cancel()
	wantIs(t, <-waiting, context.Canceled)

	must(t, c.Close(t.Context())) // It waits for the cleanup.
	must(t, held.Release(t.Context()))
	r.wantNothingLeft()
}

func TestClose_LeavesNoLeaseIfTheCleanupOvertakesTheRequest(t *testing.T) {
	for name, c := range map[string]struct {
		busy bool
		// lastStep is the method of the last request of the cleanup.
		lastStep string
	}{
		"the proxy is free": {lastStep: http.MethodDelete},
		"the proxy is busy": {busy: true, lastStep: http.MethodPost},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.put("a")
			other := r.client(realTime)
			if c.busy {
				r.acquire(other, client.Request{})
			}

			overtaken := make(chan struct{})
			hasOvertaken := sync.OnceFunc(func() { close(overtaken) })
			slow := r.slowDown(overtaken, func(w http.ResponseWriter, req *http.Request, forward http.Handler) {
				forward.ServeHTTP(w, req)
				if req.Method == c.lastStep {
					hasOvertaken()
				}
			})
			closing := r.client(realTime)
			waiting := startWaiting(t.Context(), closing)
			wantClosed(t, "the request", slow.intercepted)

			must(t, closing.Close(t.Context()))
			wantIs(t, <-waiting, client.ErrClosed)
			must(t, other.Close(t.Context()))
			wantClosed(t, "the response", slow.served)
			r.wantNothingLeft()
		})
	}
}

func TestClose_ReleasesAnUnansweredGrantOverASingleConnection(t *testing.T) {
	t.Parallel() // It takes as long as the client keeps the request open.
	r := newRig(t)
	r.put("a")
	var taken atomic.Bool
	r.on(func(_ http.ResponseWriter, req *http.Request, forward http.Handler) bool {
		if taken.Swap(true) {
			return false
		}
		forward.ServeHTTP(httptest.NewRecorder(), req)
		<-req.Context().Done()
		return true
	})

	single := &http.Transport{MaxConnsPerHost: 1}
	defer single.CloseIdleConnections()
	c := r.client(realTime, func(o *client.Options) { o.HTTPClient = &http.Client{Transport: single} })
	waiting := startWaiting(t.Context(), c)
	r.wantLive(1)

	must(t, c.Close(t.Context()))
	wantIs(t, <-waiting, client.ErrClosed)
	r.wantNothingLeft()
}

func TestClose_EndsAnUnansweredRequestAtItsDeadline(t *testing.T) {
	r := newRig(t)
	r.on(func(_ http.ResponseWriter, req *http.Request, _ http.Handler) bool {
		drain(req.Body) // Only then does the interceptor notice a disconnect.
		<-req.Context().Done()
		return true
	})
	c := r.client(realTime, func(o *client.Options) { o.RequestTimeout = 5 * time.Minute })
	waiting := startWaiting(t.Context(), c)
	eventually.True(t, "the request", func() bool { return r.count(http.MethodPost, leasesPath) == 1 })

	eventually.Returns(t, "Close", func() { _ = c.Close(canceledSoon(t)) })
	wantIs(t, <-waiting, client.ErrClosed)
}
