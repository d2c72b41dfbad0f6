package transport

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

// viaRoom keeps the gateway's unused connections from filling the --via proxy, which carries the
// connections to all other proxies. Tinyproxy, for example, serves 100 connections and leaves any
// further one waiting.
//
// When a connection stalls, half of the unused connections are closed, whichever proxies they lead
// to. If the connection then opens, the gateway keeps no more than the other half for a while. That
// leaves room for new requests, and for the health probes.
type viaRoom struct {
	idle   *idleConnections
	spares *spares
	// patience is how long a connection may wait before it counts as stalled.
	patience time.Duration

	// mu is taken before the mutexes of idle and spares. It also guards every viaDial.
	mu sync.Mutex
	// dialing counts the connections that are being opened.
	dialing int
	// lastAccepted is the latest time at which a connection began that has since been opened.
	lastAccepted time.Time
	// freed is when unused connections were last closed because of a stall.
	freed time.Time
	// kept is half of the number of unused connections at that time.
	kept int
	// full is when the --via proxy was last found to be at its connection limit.
	full time.Time
	// limit bounds the sum of the idle connections and dialing, for ceilingLife after full.
	limit int
}

// viaDial is a connection that is being opened through the --via proxy.
type viaDial struct {
	began   time.Time
	timer   clock.Timer
	stalled bool
	ended   bool
}

// isBehindVia reports whether p is reached through the --via proxy, which is not used for loopback
// addresses. It resolves no name, because it is called for each request.
func (o *Options) isBehindVia(p *proxyspec.Proxy) bool {
	if o.Via == nil || strings.EqualFold(p.Host, "localhost") {
		return false
	}
	address, err := netip.ParseAddr(p.Host)
	return err != nil || !address.IsLoopback()
}

func behindVia(idle *idleConn) bool { return idle.key.behindVia }

func (v *viaRoom) isFullLocked() bool { return socketClock.Since(v.full) < ceilingLife }

// allowsSpares reports whether the --via proxy leaves room for spare connections to the attempt's
// proxy.
func (v *viaRoom) allowsSpares(a *Attempt) bool {
	if !a.key.behindVia {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return !v.isFullLocked()
}

// begin is called before the attempt's proxy is dialled, and end must be called afterwards. It
// returns nil if that proxy is reached directly.
func (v *viaRoom) begin(a *Attempt) *viaDial {
	if !a.key.behindVia {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()

	v.dialing++
	if v.isFullLocked() {
		v.idle.closeOld(behindVia, v.idle.countBehindVia()+v.dialing-v.limit)
	}

	d := &viaDial{began: socketClock.Now()}
	d.timer = socketClock.AfterFunc(v.patience, func() { v.freeFor(d) })
	return d
}

// freeFor closes unused connections for d, which has stalled. It runs again for as long as d waits,
// because the connections that are in use now may become idle.
func (v *viaRoom) freeFor(d *viaDial) {
	v.mu.Lock()
	defer v.mu.Unlock()

	// A full proxy accepts connections in their order, so if it has accepted a clearly later one,
	// d is waiting for the proxy behind it.
	overtaken := v.lastAccepted.Sub(d.began) > noticeTime
	if d.ended || overtaken {
		return
	}
	d.stalled = true
	d.timer.Reset(noticeTime)
	if socketClock.Since(v.freed) < noticeTime {
		return
	}

	// Spare connections are closed first, because they are cheaper to replace.
	idle, spares := v.idle.countBehindVia(), v.spares.closeBehindVia()
	half := (idle + spares) / 2
	if spares+v.idle.closeOld(behindVia, idle-half) > 0 {
		v.freed = socketClock.Now()
		v.kept = half
	}
}

// end notes the result of d, which can be nil.
func (v *viaRoom) end(d *viaDial, opened bool) {
	if d == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()

	v.dialing--
	d.ended = true
	d.timer.Stop()
	if !opened {
		return
	}

	v.lastAccepted = policy.Later(v.lastAccepted, d.began)
	if d.stalled && socketClock.Since(v.freed) < noticeTime {
		v.full = socketClock.Now()
		v.limit = v.kept
	}
}
