package exits

import "sync/atomic"

// reach says how far a try has got.
type reach = uint32

const (
	reachedNothing reach = iota
	// reachedSite means that what arrives is from the site, and openTunnel that the try is also the
	// client's tunnel.
	reachedSite
	openTunnel
)

// activity is what has moved through a try. It needs no mutex.
type activity struct {
	reach atomic.Uint32
	// received counts how often data has arrived, and noted is that count at the last takeNews.
	received atomic.Int64
	noted    atomic.Int64
	// awaiting says that the client of a tunnel has sent the last data.
	awaiting atomic.Bool
	// moved is when a tunnel last carried data, and sent when it last carried the client's. Both
	// count from Manager.started.
	moved atomic.Int64
	sent  atomic.Int64
}

// Responded implements evidence.Progress.
func (a *activity) Responded() bool { return a.received.Load() > 0 }

// hasNews reports whether the site has sent data since the last takeNews.
func (a *activity) hasNews() bool {
	return a.reach.Load() != reachedNothing && a.received.Load() != a.noted.Load()
}

// takeNews marks the data so far as seen, and reports whether it is the first data of the try.
func (a *activity) takeNews() (first bool) { return a.noted.Swap(a.received.Load()) == 0 }

// idle reports whether this is an open tunnel whose client is not waiting for a response, as far as
// the gateway can see.
func (a *activity) idle() bool { return a.reach.Load() == openTunnel && !a.awaiting.Load() }

// mute reports whether this is an open tunnel that has never answered its client. Some proxies
// accept every CONNECT and relay nothing.
func (a *activity) mute() bool {
	return a.reach.Load() == openTunnel && a.awaiting.Load() && !a.Responded()
}
