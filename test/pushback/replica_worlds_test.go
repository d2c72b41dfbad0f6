package pushback_test

import (
	"fmt"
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

// withReplicas spreads all requests but those of a login round-robin.
func (f *fleetWorld) withReplicas(gateways int) *fleetWorld {
	f.gateways = gateways
	f.balancing = roundRobin
	if f.hasLogin {
		f.balancing = oneAddress
	}
	return f
}

func TestWorlds_ReplicasWithFlakyPoolsCostOnlyWhatHelps(t *testing.T) {
	got := crawlFleets(t, func(seed int) *fleetWorld {
		return generateFlakyFleet(seed).withReplicas(1 + rand.New(rand.NewPCG(uint64(seed), 9)).IntN(mostReplicas))
	})
	atMost(t, "replica_fleets_share_with_missing_page", got.incomplete, 0.04)
	atMost(t, "replica_fleets_with_needless_purchase", got.boughtInVain, 0)
	atMost(t, "replica_fleets_with_needless_vendor_page", got.paidInVain, 0)
	got.advice.check(t, "replica_fleets", mostFalseElsewhere)
}

func crawlFleetWith(t *testing.T, seed, gateways int) *result {
	f := generateFleet(seed).withReplicas(gateways)
	f.watched = false
	return crawlWithGateway(t, f.setup)
}

func TestWorlds_ReplicasAreAsGoodAsOneGateway(t *testing.T) {
	type crawls struct{ one, six *result }
	all := inEveryWorld(t, (*worlds+1)/2, func(t *testing.T, seed int) crawls {
		return crawls{crawlFleetWith(t, seed, 1), crawlFleetWith(t, seed, mostReplicas)}
	})
	var losingMore, losingFewer, buyingMore, buyingFewer, boughtByOne, boughtBySix int
	var rejections, times []float64
	for i, c := range all {
		extraLost, extraExits := c.one.delivered-c.six.delivered, len(c.six.purchases)-len(c.one.purchases)
		boughtByOne += len(c.one.purchases)
		boughtBySix += len(c.six.purchases)
		if extraLost > 0 {
			losingMore++
		} else if extraLost < 0 {
			losingFewer++
		}
		if extraExits > 1 {
			buyingMore++
		} else if extraExits < -1 {
			buyingFewer++
		}
		if c.six.balancing == roundRobin {
			rejections = append(rejections, float64(c.six.rejected+1)/float64(c.one.rejected+1))
			times = append(times, c.six.took.Seconds()/c.one.took.Seconds())
		}
		line := fmt.Sprintf("seed %d: %v %v; with one gateway: %v; sessions: %t, vendor: %t; %s",
			*firstSeed+i, c.six, c.six.failures, c.one, c.six.sessions, c.six.vendor, generateFleet(*firstSeed+i).about)
		if extraLost > 0 || extraExits > 1 {
			fmt.Println("falls short:", line)
		} else if printsEveryWorld() {
			fmt.Println("as good:", line)
		}
	}
	atMost(t, "replicas_worlds_losing_more_pages", float64(losingMore), 0)
	printFigure("replicas_worlds_losing_fewer_pages", float64(losingFewer))
	atMost(t, "replicas_worlds_buying_several_more_exits", float64(buyingMore), 0)
	printFigure("replicas_worlds_buying_several_fewer_exits", float64(buyingFewer))
	printFigure("replicas_purchases_vs_one", float64(boughtBySix)/float64(max(boughtByOne, 1)))
	if len(rejections) > 0 {
		printFigure("replicas_median_rejected_vs_one", median(rejections))
		printFigure("replicas_median_time_vs_one", median(times))
	}
}
