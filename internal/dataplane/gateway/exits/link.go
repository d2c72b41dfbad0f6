package exits

import (
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

// link holds the connection (the stream) of a try. It has its own mutex, so that traffic can be
// counted and the connection cut without the Manager's mutex.
type link struct {
	mu sync.Mutex
	// stream is nil before the try has connected, and once its connection is idle, because further
	// bytes belong to another try.
	stream transport.Stream
	// isCut says that the gateway has cut the stream, or will cut it once it exists.
	isCut     bool
	silenced  atomic.Bool
	lostProxy atomic.Bool
}

// set replaces the stream, and reports false if the link has been cut.
func (l *link) set(s transport.Stream) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stream = s
	return !l.isCut
}

// Cut closes the connection of the try, now or once it exists.
func (l *link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = true
	if l.stream != nil {
		l.stream.Cut()
	}
}

// WasCut implements transport.User. The gateway cuts a try because of a ban, a failed probe, a
// Budget or the end of a lease.
func (l *link) WasCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isCut
}

// WasSilenced reports whether the try was cut because it got no response, and neither did the
// control request that tested its exit. It is also true for a try that has lost to another try of
// its request, if its exit is tested for that reason.
func (l *link) WasSilenced() bool { return l.silenced.Load() }

// HasLostProxy reports whether the try was cut before its response, because its proxy has failed
// its health probes or has accepted no new connection.
func (l *link) HasLostProxy() bool { return l.lostProxy.Load() }

// overdue tells the connection that its response should have arrived by now.
func (l *link) overdue() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if shared, isShared := l.stream.(transport.SharedStream); isShared {
		shared.Overdue()
	}
}

func (l *link) takeTraffic() (up, down int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil {
		return 0, 0
	}
	return l.stream.TakeTraffic()
}
