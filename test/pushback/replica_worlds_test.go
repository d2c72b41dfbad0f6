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

// differences counts the worlds in which a crawl does better or worse than the same crawl through one gateway.
type differences struct{ losingMore, losingFewer, buyingMore, buyingFewer float64 }

func (d *differences) add(crawl, one *result) (isWorse bool) {
	extraLost, extraExits := one.delivered-crawl.delivered, len(crawl.purchases)-len(one.purchases)
	if extraLost > 0 {
		d.losingMore++
	} else if extraLost < 0 {
		d.losingFewer++
	}
	if extraExits > 1 {
		d.buyingMore++
	} else if extraExits < -1 {
		d.buyingFewer++
	}
	return extraLost > 0 || extraExits > 1
}

// A second crawl through one gateway shows how much of the difference is chance.
func TestWorlds_ReplicasAreAsGoodAsOneGateway(t *testing.T) {
	type crawls struct{ one, oneAgain, six *result }
	all := inEveryWorld(t, (*worlds+1)/2, func(t *testing.T, seed int) crawls {
		return crawls{crawlFleetWith(t, seed, 1), crawlFleetWith(t, seed, 1), crawlFleetWith(t, seed, mostReplicas)}
	})
	var six, chance differences
	var boughtByOne, boughtBySix, boughtInVain int
	var rejections, times []float64
	for i, c := range all {
		f := generateFleet(*firstSeed + i)
		boughtByOne += len(c.one.purchases)
		boughtBySix += len(c.six.purchases)
		isInVain := len(c.six.purchases) > f.bought
		if isInVain {
			boughtInVain++
		}
		if c.six.balancing == roundRobin {
			rejections = append(rejections, float64(c.six.rejected+1)/float64(c.one.rejected+1))
			times = append(times, c.six.took.Seconds()/c.one.took.Seconds())
		}
		chance.add(c.oneAgain, c.one)
		line := fmt.Sprintf("seed %d: %v %v; with one gateway: %v; sessions: %t, vendor: %t; %s",
			*firstSeed+i, c.six, c.six.failures, c.one, c.six.sessions, c.six.vendor, f.about)
		if isWorse := six.add(c.six, c.one); isWorse || isInVain {
			fmt.Println("falls short:", line)
		} else if printsEveryWorld() {
			fmt.Println("as good:", line)
		}
	}
	atMost(t, "replicas_worlds_losing_more_pages", six.losingMore, 0)
	printFigure("replicas_worlds_losing_fewer_pages", six.losingFewer)
	atMost(t, "replicas_worlds_buying_several_more_exits", six.buyingMore, 0)
	printFigure("replicas_worlds_buying_several_fewer_exits", six.buyingFewer)
	atMost(t, "replicas_worlds_with_needless_purchase", float64(boughtInVain), 0)
	printFigure("replicas_purchases_vs_one", float64(boughtBySix)/float64(max(boughtByOne, 1)))
	printFigure("one_gateway_twice_worlds_differing_in_pages", chance.losingMore+chance.losingFewer)
	printFigure("one_gateway_twice_worlds_differing_by_several_exits", chance.buyingMore+chance.buyingFewer)
	if len(rejections) > 0 {
		printFigure("replicas_median_rejected_vs_one", median(rejections))
		printFigure("replicas_median_time_vs_one", median(times))
	}
}
