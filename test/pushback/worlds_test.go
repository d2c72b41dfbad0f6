package pushback_test

import (
	"cmp"
	"fmt"
	"testing"
)

// compareWithLoop crawls a generated site with the gateway and with the retry loop.
func compareWithLoop(t *testing.T, seed int, generate func(seed int) *traits) outcome {
	g := generate(seed)
	ours, loop := crawlWithGateway(t, g.setup), crawlWithPeer(t, generate(seed).setup, g.wanted())
	o := ours.outcome(g.wanted(), g.siteTraits())
	o.Peer = loop.totals(g.wanted())
	o.judgeAdvice(t, seed, ours, g.truths(), g)
	o.FallsShort = o.Lost > 0 || o.Seconds > 1.5*o.Peer.Seconds+30

	describe := func(r *result, got totals) string {
		text := fmt.Sprintf("%.0f lost, %.0f s, %d of %d requests rejected", got.Lost, got.Seconds, r.rejected, r.requests)
		if len(r.failures) > 0 {
			text += fmt.Sprint(", failures ", r.failures)
		}
		if len(r.findings) > 0 {
			text += fmt.Sprint(", findings ", r.findings)
		}
		return text
	}
	o.describe("as good", "seed %d: %s; the loop: %s; %v", seed, describe(ours, o.totals), describe(loop, o.Peer), g)
	return o
}

func compareWorlds(t *testing.T, count int, generate func(seed int) *traits) outcomes {
	all := inEveryWorld(t, count, func(t *testing.T, seed int) outcome { return compareWithLoop(t, seed, generate) })
	fmt.Printf("As good as the loop in %.0f of %d worlds.\n", float64(len(all))-all.count(fallsShort), len(all))
	return all
}

func TestWorlds_TheGatewayIsAsGoodAsARetryLoop(t *testing.T) {
	all := compareWorlds(t, cmp.Or(*gatewayWorlds, *worlds), generate)
	all.shareAtMost(t, "worlds_share_worse_than_loop", fallsShort, 0.02, 0.05)
	all.shareAtMost(t, "worlds_share_with_missing_page", missesAPage, 0.006, 0.02)
	atMost(t, "worlds_median_time_vs_loop", all.median(timeVsPeer), bound(1.1))
	atMost(t, "worlds_median_rejected_vs_loop", all.median(rejectionsVsPeer), bound(0.4))
	all.checkAdvice(t, "worlds", 0.01, mostFalse)
}

// The schedule can change the result of any one world, and make test-full draws it. The bounds
// therefore apply to all worlds together, and are far from the usual figures.
func TestFixedWorldsAreAboutAsGoodAsWithARetryLoop(t *testing.T) {
	const count, mostPages = 36, 120
	all := compareWorlds(t, count, func(seed int) *traits {
		g := generate(seed)
		g.shorten(mostPages)
		if seed >= count/2 {
			g.flaky = drawFlakyExits(seed)
			g.drawCrawler(seed)
		}
		return g
	})

	worse, incomplete, time := all.share(fallsShort), all.share(missesAPage), all.median(timeVsPeer)
	if worse > 0.25 || incomplete > 0.12 || time > 1.5 {
		t.Errorf("%.2f of the worlds are worse than the loop, %.2f miss a page, and the median time is %.2f times the loop's", worse, incomplete, time)
	}
}
