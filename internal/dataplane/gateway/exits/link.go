package exits

import (
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// link has the stream of a try. It has its own mutex, so that traffic can be counted and cut without that of the Manager.
type link struct {
	mu sync.Mutex
	// stream is nil before the try has connected, and once its connection is idle, because further bytes are another try's.
	stream transport.Stream
	// severed says that the gateway has cut the stream, or will cut it once it exists.
	severed bool
	// silenced says that the cause was the silence of the site.
	silenced atomic.Bool
}

// set replaces the stream, and reports false if the link has been cut.
func (l *link) set(s transport.Stream) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stream = s
	return !l.severed
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.severed = true
	if l.stream != nil {
		l.stream.Cut()
	}
}

func (l *link) wasCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.severed
}

func (l *link) takeTraffic() (up, down int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil {
		return 0, 0
	}
	return l.stream.TakeTraffic()
}

// reach says how far a try has got.
type reach = uint32

const (
	reachedNothing reach = iota
	// reachedSite means that what arrives is from the site, and openTunnel that the try is also the client's tunnel.
	reachedSite
	openTunnel
)

// activity is what has moved through a try. It needs no mutex.
type activity struct {
	reach atomic.Uint32
	// received counts how often data has arrived, and noted is that count at the last takeNews.
	received, noted atomic.Int64
	// awaiting says that the client of a tunnel has sent the last data.
	awaiting atomic.Bool
	// moved is when a tunnel last carried data, and sent when it last carried the client's. Both count from Manager.started.
	moved, sent atomic.Int64
}

func (a *activity) responded() bool { return a.received.Load() > 0 }

// hasNews reports whether the site has sent data since the last takeNews.
func (a *activity) hasNews() bool {
	return a.reach.Load() != reachedNothing && a.received.Load() != a.noted.Load()
}

// takeNews reports whether these are the first.
func (a *activity) takeNews() (first bool) { return a.noted.Swap(a.received.Load()) == 0 }

// idle reports whether this is an open tunnel whose client is not waiting for a response, as far as the gateway can see.
func (a *activity) idle() bool { return a.reach.Load() == openTunnel && !a.awaiting.Load() }

// mute reports whether this is an open tunnel that has never answered its client. Some proxies accept every CONNECT and relay nothing.
func (a *activity) mute() bool {
	return a.reach.Load() == openTunnel && a.awaiting.Load() && !a.responded()
}
