package transport

import (
	"syscall"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// The limit applies to the whole process, so this test must not be parallel.
func TestOpenFiles_AnIdleConnectionMakesWayForANewOne(t *testing.T) {
	transport := New(Options{ConnectTimeout: time.Hour, IdleTime: time.Hour, Clock: clock.RealClock{}})
	t.Cleanup(transport.Close)
	proxy := servers.Listen(t, servers.AnyPort) // It never accepts, which would take a file.
	a := transport.attemptAhead(shop, &Route{
		ProxyID: "a", User: &aheadUser{},
		Proxy: &proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "127.0.0.1", Port: uint16(servers.Port(proxy))},
	})

	idle, _, err := transport.open(t.Context(), a, shop.Address, false)
	if err != nil {
		t.Fatal(err)
	}
	transport.idle.put(&a.key, idle, true)
	useUpFiles(t)

	busy, _, err := transport.open(t.Context(), a, shop.Address, false)
	if err != nil {
		t.Fatalf("beside an idle connection: %v", err)
	}
	defer busy.Cut()

	useUpFiles(t)
	if _, _, err := transport.open(t.Context(), a, shop.Address, false); err == nil || a.fault(err).Cause != OutOfFiles {
		t.Errorf("beside a busy connection, the error %v does not count as a lack of open files", err)
	}
}

// useUpFiles lets the process open no further file until the test ends.
func useUpFiles(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 512, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) })

	for {
		file, err := syscall.Dup(syscall.Stderr)
		if err != nil {
			return
		}
		t.Cleanup(func() { syscall.Close(file) })
	}
}
