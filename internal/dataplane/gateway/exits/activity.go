package exits

import "sync/atomic"

// reach says how far a try has got: whether it has reached the site, and whether it is an open tunnel.
type reach = uint32

const (
	reachedNothing reach = iota
	// reachedSite means that the data which arrives through the try comes from the site.
	reachedSite
	// openTunnel means that the data which arrives through the try comes from the site, and that
	// the try is the client's tunnel.
	openTunnel
)

// activity records the data that has passed through a try. It needs no mutex.
type activity struct {
	reach atomic.Uint32
	// received counts how often data has arrived.
	received atomic.Int64
	// noted is the value of received at the last call of takeNewData.
	noted atomic.Int64
	// awaiting says that the last data in a tunnel came from the client, which thus awaits a response.
	awaiting atomic.Bool
	// moved is when a tunnel last carried any data, as the time since Manager.started.
	moved atomic.Int64
	// sent is when a tunnel last carried data from the client, as the time since Manager.started.
	sent atomic.Int64
}

// Responded implements evidence.Progress.
func (a *activity) Responded() bool { return a.received.Load() > 0 }

// hasNewData reports whether the site has sent data since the last takeNewData.
func (a *activity) hasNewData() bool {
	return a.reach.Load() != reachedNothing && a.received.Load() != a.noted.Load()
}

// takeNewData marks the data so far as seen, and reports whether it is the first data of the try.
func (a *activity) takeNewData() (first bool) { return a.noted.Swap(a.received.Load()) == 0 }

// idle reports whether this is an open tunnel whose client is not waiting for a response, as far as
// the gateway can see.
func (a *activity) idle() bool { return a.reach.Load() == openTunnel && !a.awaiting.Load() }

// mute reports whether this is an open tunnel that has never answered its client. Some proxies
// accept every CONNECT and relay nothing.
func (a *activity) mute() bool {
	return a.reach.Load() == openTunnel && a.awaiting.Load() && !a.Responded()
}
