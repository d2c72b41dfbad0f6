package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// drawFlakyExits has its own random numbers, so that a seed has the same site with and without flaky exits.
func drawFlakyExits(seed int) *flakyExits {
	random := rand.New(rand.NewPCG(uint64(seed), 4))
	profile := pick(random, flakyproxy.Datacenter, flakyproxy.Continents, flakyproxy.Shared, flakyproxy.Residential, flakyproxy.Poor, flakyproxy.Free)
	return &flakyExits{profile(), uint64(seed)}
}

func (f *flakyExits) String() string {
	if f.Rotating {
		return fmt.Sprintf("profile %s, as one rotating line whose addresses the site treats like these exits", f.Name)
	}
	return "profile " + f.Name
}

func generateFlaky(seed int) *traits {
	g := generate(seed)
	g.flaky = drawFlakyExits(seed)
	g.drawCrawler(seed)
	return g
}

// generateFlakyFleet gives the pool the speeds and faults of a profile. The vendor has the profile residential.
func generateFlakyFleet(seed int) *fleetWorld {
	f := generateFleet(seed)
	f.flaky = drawFlakyExits(seed)
	f.flaky.Rotating = false
	f.about += "; " + f.flaky.String()
	return f
}

func TestWorlds_FlakyExitsAreAsGoodAsWithARetryLoop(t *testing.T) {
	got := compareWorlds(t, *worlds, generateFlaky)
	atMost(t, "flaky_worlds_share_worse_than_loop", got.worse, 0.1)
	printFigure("flaky_worlds_share_with_missing_page", got.incomplete)
	printFigure("flaky_worlds_median_time_vs_loop", got.time)
	printFigure("flaky_worlds_median_rejected_vs_loop", got.rejected)
	got.advice.check(t, "flaky_worlds", mostFalseElsewhere)
}

func TestWorlds_FlakyPoolsAndVendorsCostOnlyWhatHelps(t *testing.T) {
	got := crawlFleets(t, generateFlakyFleet)
	atMost(t, "flaky_fleets_share_with_missing_page", got.incomplete, 0.04)
	atMost(t, "flaky_fleets_with_needless_purchase", got.boughtInVain, 0)
	atMost(t, "flaky_fleets_with_needless_vendor_page", got.paidInVain, 0)
	got.advice.check(t, "flaky_fleets", mostFalseElsewhere)
}
