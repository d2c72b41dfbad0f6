package pushback_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// generateForOneProxy returns a generated site without exits, whose crawl is as long as one address needs about two minutes for.
func generateForOneProxy(seed int) *traits {
	g := generate(seed)
	g.members = 0
	clear(g.dead)
	clear(g.exempt)
	g.shorten(int(120 * g.limiter.Rate))
	return g
}

// crawlThroughOneProxy gives the proxy that source. Only the entry of a list is suspected of rotating.
func crawlThroughOneProxy(t *testing.T, seed int, source string) (r *result) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, generateForOneProxy(seed).setup)
		defer w.stop()
		w.add(&fleet.Proxy{UID: member(0), Source: source})
		r = w.crawl()
	})
	return r
}

// A proxy that seems to rotate lets each client meet the limit once more. The bounds keep that from growing, and the goal is a few rejections.
func TestWorlds_AFixedProxyPaysLittleForTheTestOfRotation(t *testing.T) {
	extra := inEveryWorld(t, (*worlds+3)/4, func(t *testing.T, seed int) float64 {
		listed, untested := crawlThroughOneProxy(t, seed, "list"), crawlThroughOneProxy(t, seed, "")
		if printsEveryWorld() {
			fmt.Printf("%+d rejections: seed %d: %v; untested: %v; %v\n", listed.rejected-untested.rejected, seed, listed, untested, generateForOneProxy(seed))
		}
		return float64(listed.rejected - untested.rejected)
	})
	atMost(t, "fixed_proxy_median_extra_rejections", median(extra), 15)
	// Two crawls of one world differ by chance, in both directions. The lowest tenth shows by how much.
	tenth := len(extra) / 10
	printFigure("fixed_proxy_p10_extra_rejections", extra[tenth])
	atMost(t, "fixed_proxy_p90_extra_rejections", extra[len(extra)-1-tenth], 60)
}
