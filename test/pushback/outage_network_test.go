package pushback_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// outageKind says how all proxies fail.
type outageKind string

const (
	networkUnreachable outageKind = "the network is unreachable"
	packetsVanish      outageKind = "packets vanish"
	// offAllowList responds to CONNECT with 403, and captivePortal with 302.
	offAllowList  outageKind = "the proxies refuse CONNECT"
	captivePortal outageKind = "a captive portal"
)

// proxyOutage is a time during which no request gets past its proxy, although the site works.
type proxyOutage struct {
	kind outageKind
	// begins is the time from the beginning of the crawl to the outage, and lasts is its length.
	begins, lasts time.Duration
	// hasDeadEntry adds a proxy that has never passed a probe.
	hasDeadEntry bool
	// only, unless it is empty, is the one host and port for which the proxies fail.
	only string
	// staysConnected, unless it is empty, is a host and port whose open connections keep working.
	staysConnected string

	// from and until are set once the crawl begins.
	from, until time.Time
}

func (o *proxyOutage) String() string {
	return fmt.Sprintf("%s for %v after %v, with a dead entry: %v", o.kind, o.lasts, o.begins, o.hasDeadEntry)
}

// start must be called before the first request.
func (o *proxyOutage) start(w *world) {
	o.from = w.began.Add(o.begins)
	o.until = o.from.Add(o.lasts)
	w.sites.turnedAway = true

	working := w.proxyNames()
	if o.hasDeadEntry {
		w.addMember(w.members)
		w.setHealth(member(w.members), fleet.Unhealthy)
	}
	w.background(func(ctx context.Context) { o.probe(ctx, w, working) })
}

// probe stands in for the operator's probes. They mark the proxies as unhealthy once the outage has
// outlasted three probes. After the outage, they mark five proxies a second as healthy.
func (o *proxyOutage) probe(ctx context.Context, w *world, names []string) {
	noticedAfter := map[outageKind]time.Duration{networkUnreachable: 2500 * time.Millisecond, packetsVanish: 35 * time.Second}[o.kind]
	if noticedAfter == 0 || noticedAfter >= o.lasts || !sleep(ctx, o.begins+noticedAfter) {
		return
	}
	for _, name := range names {
		w.setHealth(name, fleet.Unhealthy)
	}

	sleep(ctx, time.Until(o.until)+time.Second)
	for _, name := range names {
		w.setHealth(name, fleet.Healthy)
		sleep(ctx, time.Second/5)
	}
}

// confirm stands in for an early probe, which takes a second. The probe URL is on a host of its own.
func (o *proxyOutage) confirm(_ types.NamespacedName, within time.Duration) bool {
	if o == nil || within < time.Second {
		return false
	}
	return o.only != "" || time.Since(o.until) >= time.Second
}

func (w *world) proxyNames() (names []string) {
	for n := range w.members {
		names = append(names, member(n))
	}
	if w.vendor {
		names = append(names, vendorName)
	}
	return names
}

func (w *world) setHealth(name string, health fleet.Health) {
	key := types.NamespacedName{Namespace: "ns", Name: name}
	if p := w.fleet.Get(key); p != nil {
		w.fleet.SetVerdict(key, fleet.Verdict{Subject: p.Subject(), Health: health})
	}
}

// throughOutage is a transport.Sender whose proxies fail during the outage.
type throughOutage struct {
	*proxyOutage
	sites *sites

	mu sync.Mutex
	// idle counts the open connections of each address. If packets vanish, a request on such a
	// connection gets no response.
	idle map[string]int
}

func (n *throughOutage) RoundTrip(ctx context.Context, req *message.Request, a *transport.Attempt) (*message.Response, *transport.Fault) {
	address := addressOf(a)
	isReused := a.Reuse && n.takeIdle(address)
	isAffected := n.only == "" || n.only == req.Address
	if a.Reuse && req.Address == n.staysConnected {
		isAffected = false
	}
	if now := time.Now(); isAffected && !now.Before(n.from) && now.Before(n.until) {
		if fault := n.fail(ctx, a, isReused); fault != nil {
			n.sites.log.ConnectionFailed(address)
			return nil, fault
		}
	}

	resp, fault := n.sites.RoundTrip(ctx, req, a)
	if fault == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.idle[address]++
	}
	return resp, fault
}

func (n *throughOutage) takeIdle(address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.idle[address] == 0 {
		return false
	}
	n.idle[address]--
	return true
}

// fail returns the fault of a try during the outage. It returns nil if the outage ends while the
// try is still waiting.
func (n *throughOutage) fail(ctx context.Context, a *transport.Attempt, isReused bool) *transport.Fault {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if n.kind == networkUnreachable || !a.User.Attach(&stream{cut: cancel}) {
		return &transport.Fault{}
	}

	switch {
	case n.kind != packetsVanish:
		sleep(ctx, n.sites.roundTrip)
		code := map[outageKind]int{offAllowList: 403, captivePortal: 302}[n.kind]
		return &transport.Fault{Cause: transport.TunnelRefused, Status: code, Progress: transport.Connected}
	case isReused:
		a.Reused = true
		connected(a)
		return n.retransmit(ctx)
	}

	dialTime, left := a.ConnectTimeout/3, time.Until(n.until)
	switch {
	case !sleep(ctx, min(dialTime, left)):
		return &transport.Fault{}
	case dialTime < left:
		return &transport.Fault{Cause: transport.TimedOut}
	}
	return nil
}

// retransmit waits as TCP does, until a packet gets through or the try is cut.
func (n *throughOutage) retransmit(ctx context.Context) *transport.Fault {
	for pause := 200 * time.Millisecond; time.Now().Before(n.until); pause *= 2 {
		if !sleep(ctx, pause) {
			return &transport.Fault{Progress: transport.Sent, Reused: true}
		}
	}
	return nil
}
