package lease

import (
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// A gateway that has stopped reporting holds up drains for gatewaySilence, and responses to reports for gatewayLag.
const gatewaySilence, gatewayLag = 15 * time.Second, 3 * time.Second

// gateway is what a gateway last reported. The ledger's mutex guards it.
type gateway struct {
	seen    time.Time
	version uint64
	counts
}

// counts are the connections of a gateway, which it counted after it had applied the version countedAt.
type counts struct {
	countedAt      uint64
	open, unleased map[string]int
}

// GatewayReport is what a gateway tells the ledger regularly.
type GatewayReport struct {
	Gateway string
	// Version is that of the last Changes that the gateway had applied, which was before it counted Open.
	Version uint64
	// Uncounted says that Open and Unleased are left out. The earlier ones then stay in force.
	Uncounted bool
	// Open counts connections by fleet.LeaseKey.ID.
	Open map[string]int
	// Unleased counts the connections that have no lease, by the same ID.
	Unleased map[string]int
	// Used are the proxies that have carried traffic since the last report.
	Used []types.NamespacedName
	// Extend says how much longer the gateway needs leases, by ID. Release are those under which it has no connection any more.
	Extend  map[string]time.Duration
	Release []string
	// Leaving says that the gateway has closed all connections and is exiting.
	Leaving bool
}

// ReportGateway applies r, and returns how long each lease in r.Extend now lasts; a lease that has ended is left out. A lease is
// extended even while its proxy drains, so that downloads can finish. One that the store cannot record gets
// 0, which leaves the gateway with what it had.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) ReportGateway(ctx context.Context, r GatewayReport) (map[string]time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	if !l.o.MayGrant() {
		return nil, ErrMayNotGrant
	}
	if r.Version > l.version {
		r.Version = 0 // it is from the last leader
	}
	g := &gateway{seen: now, version: r.Version}
	if last := l.gateways[r.Gateway]; !r.Uncounted {
		g.counts = counts{r.Version, r.Open, r.Unleased}
	} else if last != nil {
		g.counts = last.counts
	}
	l.gateways[r.Gateway] = g
	for _, name := range r.Used {
		if s := l.seats[name]; s != nil {
			s.lastUsed = now
		}
	}
	close(l.reported)
	l.reported = make(chan struct{})
	if r.Leaving {
		delete(l.gateways, r.Gateway)
	}
	for _, id := range r.Release {
		if held := l.leases[id]; held != nil {
			l.releaseBy(held, r.Gateway, now)
		}
	}
	extended := make(map[string]time.Duration, len(r.Extend))
	var capped []string
	for id, ttl := range r.Extend {
		held := l.leases[id]
		if held == nil || !slices.Contains(held.gateways, r.Gateway) {
			continue
		}
		if s := held.account.seat(); s != nil && s.proxy.Cap > 0 {
			if capped = append(capped, id); l.journal.withholds(s.proxy) {
				extended[id] = 0
				continue
			}
		}
		l.setTTL(held, ttl, now)
		extended[id] = held.ttl
	}
	l.serve(now)
	if len(extended) == 0 {
		return extended, nil
	}
	err := l.commit(ctx, true)
	if errors.Is(err, ErrStoreUnavailable) {
		for _, id := range capped {
			extended[id] = 0
		}
		return extended, nil
	}
	return extended, err
}

// AwaitGateways blocks until the connected gateways have applied all changes of cooldowns and sessions so far, for at most a second.
// A client that reports a ban and reconnects at once then never gets the banned exit again.
func (l *Ledger) AwaitGateways(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	version, now := l.urgent, l.begin()
	behind := func(f *Feed) bool {
		g := l.gateways[f.gateway]
		return g != nil && g.version < version && now.Sub(g.seen) < gatewayLag
	}
	for ctx.Err() == nil && slices.ContainsFunc(l.feeds, behind) {
		reported := l.reported
		l.mu.Unlock()
		select {
		case <-reported:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
}

// heldBy records who was given r: a gateway, or a client if gateway is empty.
func (r *record) heldBy(gateway string) {
	if gateway == "" {
		r.direct = true
	} else if !slices.Contains(r.gateways, gateway) {
		r.gateways = append(r.gateways, gateway)
	}
}

// releaseBy ends r if gateway was its last holder, unless a session still needs it. l.mu is held.
func (l *Ledger) releaseBy(r *record, gateway string, now time.Time) {
	i := slices.Index(r.gateways, gateway)
	if i < 0 {
		return
	}
	l.journal.lease(r)
	if r.gateways = slices.Delete(r.gateways, i, i+1); len(r.gateways) == 0 && r.session == nil {
		l.end(r, endReleased, now)
	}
}

// retire ends r and tells its gateways, which close its connections if cut is set and otherwise let them finish. On a capped proxy
// the slot stays occupied until they have released it, or the lease expires. l.mu is held.
func (l *Ledger) retire(r *record, cut bool, now time.Time) {
	if len(r.gateways) > 0 {
		l.noteUrgent()
		for _, f := range l.feeds { // each acknowledges the version
			f.retired = append(f.retired, Retired{r.id, cut})
			f.ring()
		}
	}
	if s := r.account.seat(); len(r.gateways) == 0 || s == nil || s.proxy.Cap == 0 {
		l.end(r, endReleased, now)
		return
	}
	r.retired, r.direct = true, false
	l.journal.lease(r)
	l.unbind(r, endReleased, now)
}

// users counts what a drain of a waits for. A lease that only gateways hold does not count, because it may belong to an idle
// session; their connections do. So does a gateway that may not know of the withdrawal yet. l.mu is held.
func (l *Ledger) users(a *account, now time.Time) (n int) {
	for _, e := range a.held.entries {
		if e.item.direct {
			n++
		}
	}
	if !l.journal.loaded {
		n++ // the store may have leases on it
	}
	if grace := l.o.GatewayGrace; grace > 0 && (l.leadingSince.IsZero() || now.Sub(l.leadingSince) < grace) {
		n++
	}
	for _, g := range l.gateways {
		switch {
		case now.Sub(g.seen) > gatewaySilence:
		case g.countedAt < a.withdrawnAt:
			n++
		default:
			n += g.open[a.key.ID()]
		}
	}
	return n
}

func (l *Ledger) noteLeading(now time.Time) {
	if l.o.GatewayGrace > 0 && l.leadingSince.IsZero() && l.o.MayGrant() {
		l.leadingSince = now
	}
}
