package pushback_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// resumeTime bounds how long after the end of an outage a request may still be held up by it.
const resumeTime = 10 * time.Second

// newOutageCrawl returns a crawl with eight clients without retries, which wait as long as under
// epx run. The site serves every request.
func newOutageCrawl(seed int, o proxyOutage) *setup {
	s := newSetup(seed)
	s.outage = &o
	s.model = always(nil)
	s.listed = true
	s.parameters = ",wait=170"
	s.pageTime = 500 * time.Millisecond
	return s
}

// generateOutage draws each trait independently.
func generateOutage(seed int) (*setup, traitNames) {
	random := rand.New(rand.NewPCG(uint64(seed), 14))
	s := newOutageCrawl(seed, proxyOutage{
		kind:         pick(random, networkUnreachable, packetsVanish, offAllowList, captivePortal),
		begins:       seconds(uniform(random, 3, 10)),
		lasts:        seconds(pick(random, 3.0, 25, 70, 120)),
		hasDeadEntry: random.Float64() < 0.4,
	})
	s.members = pick(random, 1, 3, 5, 10, 40)
	s.clients = pick(random, 4, 8, 8, 32)
	s.pages = 40 * s.clients
	s.listed = random.Float64() < 0.7
	s.vendor = random.Float64() < 0.2
	s.sessions = random.Float64() < 0.2

	traits := traitNames{string(s.outage.kind)}
	traits.addIf(s.outage.lasts > time.Minute, "an outage of over a minute")
	traits.addIf(s.outage.hasDeadEntry, "a dead entry")
	traits.addIf(!s.listed, "a pool")

	if random.Float64() < 0.25 {
		perSecond := float64(s.clients)
		limit := limiter.TokenBucket(perSecond, perSecond)
		s.model = aLimit.explains(when(func(v *visit) bool { return limit.Take("", v.allBusy, v.now) > 0 }, status(429)))
		traits = append(traits, "a limit for everybody")
	}
	return s, traits
}

// timeToResume returns how long after the end of the outage the next page has arrived.
func (r *result) timeToResume() time.Duration {
	ends, first := r.outage.begins+r.outage.lasts, r.took
	for _, at := range r.deliveredAt {
		if at >= ends {
			first = min(first, at)
		}
	}
	return max(first-ends, 0)
}

// crawlWithVendorLimits uses an unblocker that rejects some requests with its own limit, at any rate.
func crawlWithVendorLimits(t *testing.T, seed int) outcome {
	random := rand.New(rand.NewPCG(uint64(seed), 15))
	name, rarity := pick(random, "brightdata", "zyte"), pick(random, 10, 20, 50)
	u := newUnblocker(t, name)
	u.ownError = oneIn(rarity, seed, map[string]*rejection{"brightdata": brightDataLimit, "zyte": zyteAccountLimit}[name])

	r := crawlBusily(t, u, seed)
	o := r.outcome(u.pages, traitNames{"a vendor's own limits"})
	o.FallsShort = o.Lost > 0
	o.describe("complete", "seed %d: %v; %s rejects one request in %d", seed, r, name, rarity)
	return o
}

func TestWorlds_OutagesOfTheProxiesCostOnlyTheirOwnTime(t *testing.T) {
	all := inEveryWorld(t, max(min(*worlds*2, 60), *worlds/2), func(t *testing.T, seed int) outcome {
		if seed%10 == 9 {
			return crawlWithVendorLimits(t, seed)
		}

		s, traits := generateOutage(seed)
		r := crawlWithGateway(t, *s)
		o := r.outcome(s.pages, traits)
		if r.rejected == 0 {
			o.FalseFindings = float64(len(r.findings))
		}
		o.FallsShort = o.Lost > 0 || o.Purchases > 0 || o.FalseFindings > 0 || r.timeToResume() > resumeTime
		o.describe("complete", "seed %d: %v, resumed after %.1f s, the slowest page took %.0f s, failures %v; %d exits; %v; %q",
			seed, r, r.timeToResume().Seconds(), r.slowest.Seconds(), r.failures, s.members, s.outage, o.Traits)
		return o
	})
	all.shareAtMost(t, "outage_worlds_share_with_missing_page", missesAPage, 0.01, 0.02)
	all.shareAtMost(t, "outage_worlds_share_that_falls_short", fallsShort, 0.03, 0.05)
}
