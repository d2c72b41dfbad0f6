package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// drawFlakyExits uses its own random numbers, so that a seed has the same site with and without
// flaky exits.
func drawFlakyExits(seed int) *flakyExits {
	random := rand.New(rand.NewPCG(uint64(seed), 4))
	profile := pick(random, flakyproxy.Datacenter, flakyproxy.Continents, flakyproxy.Shared, flakyproxy.Residential, flakyproxy.Poor, flakyproxy.Free)
	return &flakyExits{Profile: profile(), seed: uint64(seed)}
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
	g.https = true
	g.drawCrawler(seed)
	return g
}

// generateFlakyFleet gives the pool the speeds and faults of a profile. The vendor has the profile
// residential.
func generateFlakyFleet(seed int) *fleetWorld {
	f := generateFleet(seed)
	f.flaky = drawFlakyExits(seed)
	f.flaky.Rotating = false
	f.https = true
	f.about += "; " + f.flaky.String()
	return f
}

func TestWorlds_FlakyExitsAreAsGoodAsWithARetryLoop(t *testing.T) {
	all := compareWorlds(t, *worlds, generateFlaky)
	all.shareAtMost(t, "flaky_worlds_share_worse_than_loop", fallsShort, 0.08, 0.1)
	printFigure("flaky_worlds_share_with_missing_page", all.share(missesAPage))
	printFigure("flaky_worlds_median_time_vs_loop", all.median(timeVsPeer))
	printFigure("flaky_worlds_median_rejected_vs_loop", all.median(rejectionsVsPeer))
	all.checkAdvice(t, "flaky_worlds", 0.04, mostFalseElsewhere)
}

func TestWorlds_FlakyPoolsAndVendorsCostOnlyWhatHelps(t *testing.T) {
	all := crawlFleets(t, "flaky_fleets", generateFlakyFleet)
	all.shareAtMost(t, "flaky_fleets_share_with_missing_page", missesAPage, 0.03, 0.04)
}
