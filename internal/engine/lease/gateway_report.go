package lease

import (
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// GatewayReport is what a gateway tells the ledger regularly.
type GatewayReport struct {
	Gateway string
	// Version is the version of the last Changes that the gateway had applied before it counted the
	// connections in Open.
	Version uint64
	// Uncounted says that the report leaves out the connection counts Open and Unleased. The counts
	// of the gateway's earlier report then still apply.
	Uncounted bool
	// Open counts the gateway's open connections by the proxy's fleet.LeaseKey.ID.
	Open map[string]int
	// Unleased counts the open connections that have no lease, by the proxy's fleet.LeaseKey.ID.
	Unleased map[string]int
	// Used are the proxies that have carried traffic since the last report.
	Used []types.NamespacedName
	// Extend says, by lease ID, how much longer the gateway needs each lease.
	Extend map[string]time.Duration
	// Release lists the IDs of the leases under which the gateway no longer has a connection.
	Release []string
	// Leaving says that the gateway has closed all connections and is exiting.
	Leaving bool
	// Bans are the bans that the gateway has found. They are applied like clients' reports, but
	// ReportGateway does not wait until they are stored.
	Bans []GatewayBan
	// Shared says that the installation has other principals. At the limit on cooldowns, a ban in
	// Bans then ends another cooldown early, instead of widening its own cooldown to every target.
	Shared bool
	// Lifted are earlier bans whose exits work again. They are applied before Bans, so that an exit
	// which is in both lists stays banned.
	Lifted []GatewayBan
	// Spent are the exits of rotating proxies that the gateway has stopped using for their sessions.
	Spent []SpentExit
	// Blocked lists the groups of proxies that a site refuses. It replaces the gateway's previous
	// list, unless the report is Uncounted.
	Blocked []Block
	// MovedUp counts the connections that use a more expensive tier although a cheaper one might
	// serve them. It replaces the gateway's previous counts, unless the report is Uncounted.
	MovedUp []MovedUp
	// Waiting counts the requests that wait inside the gateway. It replaces the gateway's previous
	// counts, unless the report is Uncounted.
	Waiting []HostWait
}

// ReportGateway applies r, and returns how long the gateway may use each lease in r.Extend. A lease
// that has ended is left out. A lease is extended even while its proxy drains, so that downloads
// can finish. If the store cannot record the extension of a lease on a capped proxy, that lease
// gets 0, which means that the gateway keeps the time that it already had.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) ReportGateway(ctx context.Context, r GatewayReport) (map[string]time.Duration, error) {
	var granted extensions
	var started []Cooldown
	var used []*fleet.Proxy
	version, err := l.update(func(now time.Time) error {
		if r.Version > l.feeds.version {
			r.Version = 0 // the version comes from the previous leader
		}
		moved := movesOf(r.MovedUp, l.o.Sites())
		l.gateways.record(&r, moved, now)
		l.roster.blocks.record(&r, l.o.Sites(), now)
		for i := range moved {
			l.demand.noteMove(&moved[i], now)
		}

		for _, name := range r.Used {
			if s := l.roster.seats[name]; s != nil {
				s.lastUsed = now
				used = append(used, s.proxy)
			}
		}

		for _, id := range r.Release {
			l.leases.releaseBy(id, r.Gateway, now)
		}
		for _, e := range r.Spent {
			l.leases.spend(e)
		}
		l.roster.liftBans(r.Lifted, now)

		started = l.roster.applyBans(&r, now)
		l.reports[ResultBanned] += uint64(len(started))
		granted = l.leases.extend(r.Gateway, r.Extend, now)
		return nil
	})

	for _, p := range used {
		l.o.OnUse(p)
	}
	for _, c := range started {
		l.o.OnCooldown(c)
	}

	if err != nil || len(granted.ttls) == 0 {
		return granted.ttls, err
	}

	err = l.awaitStore(ctx, version, mustBeStored)
	if errors.Is(err, ErrStoreUnavailable) {
		for _, id := range granted.capped {
			granted.ttls[id] = 0
		}
		return granted.ttls, nil
	}
	return granted.ttls, err
}

// extensions is the result of extending a gateway's leases. ttls says by lease ID how long the
// gateway may use each lease, and capped lists the leases that are on capped proxies.
type extensions struct {
	ttls   map[string]time.Duration
	capped []string
}

// extend extends the leases in wanted that gateway holds. wanted says, by lease ID, for how long
// from now the gateway needs each lease.
func (t *leaseTable) extend(gateway string, wanted map[string]time.Duration, now time.Time) extensions {
	granted := extensions{ttls: make(map[string]time.Duration, len(wanted))}
	for id, ttl := range wanted {
		r := t.byID[id]
		if r == nil || !slices.Contains(r.gateways, gateway) {
			continue
		}

		if r.account.capped() {
			granted.capped = append(granted.capped, id)
			if t.journal.withholds(r.account.seat().proxy) {
				granted.ttls[id] = 0
				continue
			}
		}

		if r.retired { // the gateway may not know yet that the lease is retired, and ask for too long
			ttl = min(ttl, gatewayapi.CappedValidity)
		}
		t.setTTL(r, ttl, now)
		r.heldBy(gateway, now)
		granted.ttls[id] = earlier(r.gatewayUntil, r.expires).Sub(now)
	}
	return granted
}

// AwaitGateways blocks until the connected gateways have applied all changes of cooldowns and
// sessions so far, for at most a second. A client that reports a ban and reconnects at once then
// never gets the banned exit again.
func (l *Ledger) AwaitGateways(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	l.mu.Lock()
	version, now := l.feeds.urgent, l.begin()
	l.mu.Unlock()
	for {
		l.mu.Lock()
		behind := slices.ContainsFunc(l.feeds.all, func(f *Feed) bool {
			return l.gateways.behind(f.gateway, version, now)
		})
		reported := l.gateways.reported
		l.mu.Unlock()
		if !behind {
			return
		}

		select {
		case <-reported:
		case <-ctx.Done():
			return
		}
	}
}
