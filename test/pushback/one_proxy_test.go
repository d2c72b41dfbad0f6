package pushback_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// generateForOneProxy returns a generated site without exits. Its crawl takes about two minutes
// through one address.
func generateForOneProxy(seed int) *traits {
	g := generate(seed)
	g.members = 0
	clear(g.dead)
	clear(g.exempt)
	g.shorten(int(120 * g.limiter.Rate))
	return g
}

// crawlThroughOneProxy crawls through a single proxy with that source. The gateway tests only the
// entry of a list for rotation.
func crawlThroughOneProxy(t *testing.T, seed int, source string) *result {
	return crawlWithGateway(t, generateForOneProxy(seed).setup, func(w *world) { w.add(&fleet.Proxy{UID: member(0), Source: source}) })
}

// The limit makes the proxy seem to rotate. Once that is disproved, it takes only a few requests at a
// time, and the last of those must not be turned out of the site's queue by its own load.
func TestAFixedProxyThatSeemedToRotateServesSessionsAtALimit(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.listed = true
		s.members = 1
		s.clients = 32
		s.sessions = true
		s.pages = 600
		s.pageTime = 500 * time.Millisecond
		s.parameters = ",wait=170"
		s.model = inTotal(bucket(32, 32, status(429)))
		return bounds{rejected: s.pages / 2}.check
	})
}

// If a proxy seems to rotate, each client runs into the limit once more. The bounds keep that cost
// from growing, and the goal is a few rejections.
func TestWorlds_AFixedProxyPaysLittleForTheTestOfRotation(t *testing.T) {
	extra := func(o outcome) float64 { return o.Rejections - o.Peer.Rejections }
	all := inEveryWorld(t, (*worlds+3)/4, func(t *testing.T, seed int) outcome {
		g := generateForOneProxy(seed)
		listed, untested := crawlThroughOneProxy(t, seed, "list"), crawlThroughOneProxy(t, seed, "")
		o := listed.outcome(g.wanted(), g.siteTraits())
		o.Peer = untested.totals(g.wanted())
		o.describe(fmt.Sprintf("%+.0f rejections", extra(o)), "seed %d: %v; untested: %v; %v", seed, listed, untested, g)
		return o
	})

	atMost(t, "fixed_proxy_median_extra_rejections", all.median(extra), bound(15))
	// The two crawls of a world also differ by chance, in both directions. The lowest tenth shows
	// by how much.
	printFigure("fixed_proxy_p10_extra_rejections", all.quantile(0.1, extra))
	atMost(t, "fixed_proxy_p90_extra_rejections", all.quantile(0.9, extra), bound(60))
}
