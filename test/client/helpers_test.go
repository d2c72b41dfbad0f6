package client_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func wantClosed(t testing.TB, what string, ch <-chan struct{}) {
	t.Helper()
	select {
	case <-ch:
	case <-time.After(waitLimit):
		t.Fatalf("timed out waiting: %s", what)
	}
}

func wantIs(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("error is %v, want %v", err, target)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startServer serves f until the test ends, and returns the URL.
func startServer(t testing.TB, f http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(f)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL
}

// startSilentServer accepts connections and never responds. It returns its address.
func startSilentServer(t testing.TB) string {
	return servers.TCP(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }).Addr().String()
}

func drain(body io.ReadCloser) {
	_, _ = io.Copy(io.Discard, body)
	_ = body.Close()
}

// fakeClock is the clock of both the server and the client.
type fakeClock struct {
	*clocktesting.FakeClock
	// asleep counts the client's goroutines that wait for time to pass.
	asleep *atomic.Int32
}

func (c fakeClock) NewTimer(d time.Duration) timer {
	t := &fakeTimer{timer: c.FakeClock.NewTimer(d), asleep: c.asleep}
	c.asleep.Add(1)
	return t
}

type timer = interface {
	C() <-chan time.Time
	Stop() bool
}

type fakeTimer struct {
	timer
	once   sync.Once
	asleep *atomic.Int32
}

func (t *fakeTimer) Stop() bool {
	t.once.Do(func() { t.asleep.Add(-1) })
	return t.timer.Stop()
}

func (c fakeClock) AfterFunc(d time.Duration, f func()) func() bool {
	if d <= 0 {
		go f()
		return func() bool { return false }
	}
	return c.FakeClock.AfterFunc(d, func() { go f() }).Stop
}
