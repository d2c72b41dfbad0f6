package pushback_test

import (
	"math/rand/v2"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
)

const mostReplicas = 6

// balancing is how the Service in front of the gateways spreads the requests.
type balancing uint8

const (
	// addressPerClient is the affinity ClientIP for clients on different hosts.
	addressPerClient balancing = iota
	// oneAddress is that affinity for the clients of one crawler, which share a login.
	oneAddress
	roundRobin
)

func (w *world) gatewayFor(client int) *gateway.Gateway {
	turn := 0
	switch w.balancing {
	case addressPerClient:
		turn = client
	case oneAddress:
	case roundRobin:
		turn = int(w.balanced.Add(1))
	}
	return w.replica[turn%w.gateways]
}

// withReplicas sets the number of gateways. The requests are spread round-robin, unless they share
// a login.
func (f *fleetWorld) withReplicas(gateways int) *fleetWorld {
	f.gateways = gateways
	f.balancing = roundRobin
	if f.hasLogin {
		f.balancing = oneAddress
	}
	return f
}

func TestWorlds_ReplicasWithFlakyPoolsCostOnlyWhatHelps(t *testing.T) {
	all := crawlFleets(t, "replica_fleets", func(seed int) *fleetWorld {
		return generateFlakyFleet(seed).withReplicas(1 + rand.New(rand.NewPCG(uint64(seed), 9)).IntN(mostReplicas))
	})
	all.shareAtMost(t, "replica_fleets_share_with_missing_page", missesAPage, 0.03, 0.04)
}

func crawlFleetWith(t *testing.T, seed, gateways int) *result {
	f := generateFleet(seed).withReplicas(gateways)
	f.watched = false
	return crawlWithGateway(t, f.setup)
}

// The bounds are on the totals, because two schedules of one gateway also differ by a page or by
// several exits in single worlds.
func TestWorlds_ReplicasAreAsGoodAsOneGateway(t *testing.T) {
	all := inEveryWorld(t, (*worlds+1)/2, func(t *testing.T, seed int) outcome {
		f := generateFleet(seed)
		six, one := crawlFleetWith(t, seed, mostReplicas), crawlFleetWith(t, seed, 1)
		o := f.outcomeOf(six)
		o.Peer = f.outcomeOf(one).totals
		o.FallsShort = o.Lost > o.Peer.Lost || o.Purchases > o.Peer.Purchases+1 || o.NeedlessPurchase || o.NeedlessVendorPage
		o.describe("as good", "seed %d: %v %v; with one gateway: %v; sessions: %t, vendor: %t; %s", seed, six, six.failures, one, f.sessions, f.vendor, f.about)
		return o
	})

	all.noteSpending("replicas_worlds")
	extraLost := all.sum(func(o outcome) float64 { return o.Lost - o.Peer.Lost })
	wanted := all.sum(func(o outcome) float64 { return o.Pages + o.Lost })
	atMost(t, "replicas_extra_lost_percent", 100*extraLost/wanted, limit{bound: 0.05})
	bySix, byOne := all.sum(func(o outcome) float64 { return o.Purchases }), all.sum(func(o outcome) float64 { return o.Peer.Purchases })
	atMost(t, "replicas_purchases_vs_one", bySix/max(byOne, 1), limit{bound: 1.1, goal: 1})

	var spread outcomes // the requests of a login all go to one gateway
	for i, o := range all {
		if !generateFleet(*firstSeed + i).hasLogin {
			spread = append(spread, o)
		}
	}
	if len(spread) > 0 {
		atMost(t, "replicas_median_rejected_vs_one", spread.median(rejectionsVsPeer), limit{bound: 2.2, goal: 1.2})
		printFigure("replicas_median_time_vs_one", spread.median(timeVsPeer))
	}
}
