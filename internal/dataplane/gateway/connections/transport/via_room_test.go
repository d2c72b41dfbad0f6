package transport

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

// viaRig is a transport with a --via proxy. Its timers are too long to fire, so a test makes a
// connection stall by calling freeFor.
type viaRig struct {
	*Transport
	via    *viaRoom
	remote *Attempt
}

func newViaRig(t *testing.T) viaRig {
	transport := New(Options{
		Via: &upstream.Via{}, ConnectTimeout: time.Hour, IdleTime: time.Hour, Clock: clock.RealClock{},
	})
	t.Cleanup(transport.Close)
	return viaRig{transport, transport.room.via, &Attempt{key: idleKey{behindVia: true}}}
}

func (r viaRig) addIdle(n int) {
	for i := range n {
		r.idle.put(&idleKey{proxyID: fmt.Sprint(i), behindVia: true}, &quietConn{}, false)
	}
}

func TestViaRoom_ConnectionsThatStallTogetherCloseHalfOfThoseBehindIt(t *testing.T) {
	r, direct := newViaRig(t), &quietConn{}
	r.idle.put(&idleKey{proxyID: "on loopback"}, direct, false)
	r.addIdle(20)

	first, second := r.via.begin(r.remote), r.via.begin(r.remote)
	defer r.via.end(first, false)
	defer r.via.end(second, false)
	r.via.freeFor(first)
	r.via.freed = r.via.freed.Add(time.Hour) // however slow the machine is, that has just happened
	r.via.freeFor(second)

	if kept := r.idle.countBehindVia(); kept != 10 || direct.cut {
		t.Errorf("%d connections are kept, and the direct one is closed: %t", kept, direct.cut)
	}
}

func TestViaRoom_AProxyThatHangsBehindItClosesNothingWhileOthersConnect(t *testing.T) {
	r := newViaRig(t)
	r.addIdle(20)

	hanging := r.via.begin(r.remote)
	defer r.via.end(hanging, false)
	hanging.began = hanging.began.Add(-2 * noticeTime)
	r.via.end(r.via.begin(r.remote), true)
	r.via.freeFor(hanging)

	if kept := r.idle.countBehindVia(); kept != 20 {
		t.Errorf("%d connections are kept", kept)
	}
}

func TestViaRoom_AStallSetsNoLimitIfClosingDoesNotHelp(t *testing.T) {
	r := newViaRig(t)
	r.addIdle(20)

	hanging := r.via.begin(r.remote)
	r.via.freeFor(hanging)
	r.via.end(hanging, false)
	r.addIdle(10)
	r.via.end(r.via.begin(r.remote), true)

	if kept := r.idle.countBehindVia(); kept != 20 || !r.via.allowsSpares(r.remote) {
		t.Errorf("%d connections are kept, and spares are allowed: %t", kept, r.via.allowsSpares(r.remote))
	}
}

func TestViaRoom_SparesBehindItGiveWayAndAreNotReplaced(t *testing.T) {
	r := newViaRig(t)
	remote, local := NewStock(&proxyspec.Proxy{Host: "vendor.test"}), NewStock(&proxyspec.Proxy{Host: "127.0.0.1"})
	for _, k := range []*Stock{remote, local} {
		unused := &spare{stock: k, cancel: func() {}, expiry: socketClock.NewTimer(time.Hour)}
		k.spares = append(k.spares, unused)
		r.spares.all[unused] = struct{}{}
	}

	stalled := r.via.begin(r.remote)
	r.via.freeFor(stalled)
	r.via.freed = r.via.freed.Add(time.Hour) // however slow the machine is, that has just happened
	r.via.end(stalled, true)

	if len(remote.spares) != 0 || len(local.spares) != 1 {
		t.Errorf("%d remote and %d local spares are kept", len(remote.spares), len(local.spares))
	}
	if r.via.allowsSpares(r.remote) || !r.via.allowsSpares(&Attempt{}) {
		t.Error("want new spares only for proxies that are reached directly")
	}
}

func TestViaRoom_NewConnectionsReplaceIdleOnesUntilTheLimitExpires(t *testing.T) {
	r := newViaRig(t)
	r.addIdle(20)
	stalled := r.via.begin(r.remote)
	r.via.freeFor(stalled)
	r.via.freed = r.via.freed.Add(time.Hour) // however slow the machine is, that has just happened
	r.via.end(stalled, true)

	crawl := func() int {
		for range 30 {
			r.via.end(r.via.begin(r.remote), true)
			r.addIdle(1)
		}
		return r.idle.countBehindVia()
	}
	if kept := crawl(); kept != 10 {
		t.Errorf("%d connections are kept under the limit", kept)
	}

	r.via.full = r.via.full.Add(-ceilingLife)
	if kept := crawl(); kept != 40 {
		t.Errorf("%d connections are kept after the limit has expired", kept)
	}
}
