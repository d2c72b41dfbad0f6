package lease

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// GatewaySilence is how long the last report of a gateway stays valid. Until then, the connections
// in that report delay the end of a drain.
const GatewaySilence = 15 * time.Second

// gatewayLag is how long after a gateway's last report AwaitGateways still waits for that gateway,
// which delays the responses to clients' reports.
const gatewayLag = 3 * time.Second

// gateway is what a gateway last reported.
type gateway struct {
	seen    time.Time
	version uint64
	counts
}

// counts holds a gateway's reported connections. The gateway counted them after it had applied the
// ledger's changes up to the version countedAt.
type counts struct {
	countedAt uint64
	open      map[string]int
	unleased  map[string]int
	moved     []move
	waiting   []HostWait
}

func (g *gateway) silent(now time.Time) bool { return now.Sub(g.seen) > GatewaySilence }

// gatewayTable has what each gateway last reported.
type gatewayTable struct {
	byID map[string]*gateway
	// reported is closed and replaced with each report of a gateway, which wakes the goroutines
	// that wait for one.
	reported chan struct{}
	// grace is Options.GatewayGrace, the time that gateways get to reconnect to a new leader.
	grace time.Duration
	// leadingSince is when the grace period began in which gateways can reconnect to this new
	// leader. It is zero until the ledger may grant leases.
	leadingSince time.Time
}

func newGatewayTable(grace time.Duration) *gatewayTable {
	return &gatewayTable{byID: map[string]*gateway{}, reported: make(chan struct{}), grace: grace}
}

// beginGrace starts the grace period in which gateways can reconnect to a new leader. It does so
// the first time that mayGrant returns true.
func (t *gatewayTable) beginGrace(mayGrant func() bool, now time.Time) {
	if t.grace > 0 && t.leadingSince.IsZero() && mayGrant() {
		t.leadingSince = now
	}
}

// connect adds a gateway that has started to watch for changes, and forgets the gateways that have
// stopped reporting.
func (t *gatewayTable) connect(id string, now time.Time) {
	maps.DeleteFunc(t.byID, func(_ string, g *gateway) bool { return g.silent(now) })
	if t.byID[id] == nil {
		t.byID[id] = &gateway{seen: now}
	}
}

// record stores the connection counts of the gateway's report r, and the version of the ledger's
// changes that the gateway has applied. moved is r.MovedUp in converted form.
func (t *gatewayTable) record(r *GatewayReport, moved []move, now time.Time) {
	g := t.byID[r.Gateway]
	if g == nil {
		g = &gateway{}
		t.byID[r.Gateway] = g
	}

	g.seen = now
	g.version = r.Version
	if !r.Uncounted {
		g.counts = counts{countedAt: r.Version, open: r.Open, unleased: r.Unleased, moved: moved, waiting: r.Waiting}
	}
	if r.Leaving {
		delete(t.byID, r.Gateway)
	}

	close(t.reported)
	t.reported = make(chan struct{})
}

// behind reports whether the gateway id has not yet applied the ledger's changes up to version, and
// has reported recently enough to be worth waiting for.
func (t *gatewayTable) behind(id string, version uint64, now time.Time) bool {
	g := t.byID[id]
	return g != nil && g.version < version && now.Sub(g.seen) < gatewayLag
}

// users counts the gateways' connections through the proxy instance key, which was withdrawn from
// use in the change with the version withdrawnAt. A gateway that may not know of the withdrawal yet
// counts as one connection. While gateways may still be reconnecting to a new leader, one more is
// added for all of them.
func (t *gatewayTable) users(key fleet.LeaseKey, withdrawnAt uint64, now time.Time) (n int) {
	if t.grace > 0 && (t.leadingSince.IsZero() || now.Sub(t.leadingSince) < t.grace) {
		n++
	}
	for _, g := range t.byID {
		switch {
		case g.silent(now):
		case g.countedAt < withdrawnAt:
			n++
		default:
			n += g.open[key.ID()]
		}
	}
	return n
}

// openOn counts the connections that gateways have reported through the proxy with that key.
func (t *gatewayTable) openOn(key fleet.LeaseKey, now time.Time) (n int) {
	for _, g := range t.byID {
		if len(g.open) > 0 && !g.silent(now) {
			n += g.open[key.ID()]
		}
	}
	return n
}

// unleasedOn counts the connections without a lease that gateways have reported through the proxy
// with that key.
func (t *gatewayTable) unleasedOn(key fleet.LeaseKey, now time.Time) (n int) {
	for _, g := range t.byID {
		if len(g.unleased) > 0 && !g.silent(now) {
			n += g.unleased[key.ID()]
		}
	}
	return n
}
