package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// What it costs to exceed a limit.
const costsNothing, costsBlock, costsGrowingBlock, costsBan = "nothing", "a block", "a growing block", "a ban"

// costlySite has a limit, and may punish a client that exceeds it.
type costlySite struct {
	limiter        limiter.Limiter
	key, announces string
	cost           string
	// block is the length of a block for costsBlock. strikes is the number of rejections that lead
	// to the ban for costsBan.
	block   time.Duration
	strikes int
	// liftedAfter is 0 if the limit stays. A ban outlasts the limit.
	liftedAfter time.Duration
}

func (s costlySite) String() string {
	cost := s.cost
	switch s.cost {
	case costsBlock:
		cost = fmt.Sprint(cost, " of ", s.block)
	case costsBan:
		cost = fmt.Sprintf("%s after %d rejections", cost, s.strikes)
	}
	return "exceeding the limit costs " + cost
}

// costlyWorld is a long crawl of a costlySite through four listed exits.
type costlyWorld struct {
	*changingWorld
	site costlySite
	// banned has the addresses that the site has banned.
	banned map[string]bool
}

// newCostlyWorld returns a world whose clients ask for demand pages a second.
func newCostlyWorld(seed int, site costlySite, demand float64, lasts time.Duration) *costlyWorld {
	w := &costlyWorld{changingWorld: newChangingWorld(seed, demand), site: site, banned: map[string]bool{}}
	w.clients = 8
	w.pageTime = 500 * time.Millisecond
	w.statesQuota = site.announces == saysQuota

	l := site.limiter
	switch site.cost {
	case costsBlock:
		l = limiter.WithBlock(l, site.block)
	case costsGrowingBlock:
		l = limiter.WithGrowingBlock(l, 15*time.Second, 4*time.Minute)
	case costsBan:
		w.banAfter(site.strikes)
	}

	limited := w.limited(lasts, l, site.key, http.StatusTooManyRequests, site.announces)
	if site.liftedAfter == 0 {
		w.then(limited)
		return w
	}
	limited.lasts = site.liftedAfter
	w.then(limited)
	w.then(w.healthy(lasts - site.liftedAfter))
	return w
}

// banAfter makes the site ban an address permanently once it has had that many rejections.
func (w *costlyWorld) banAfter(strikes int) {
	ban := limiter.NewBan(strikes, limiter.Forever)
	judge := banning(ban, forbidden, w.model)
	w.punishes = true
	w.model = func(v *visit) *rejection {
		r := judge(v)
		if ban.Left(v.address, v.now) > 0 {
			w.banned[v.address] = true
		}
		return r
	}
}

// generateCostly draws each trait independently. The limits are low, because a crawl of hours must
// stay cheap to simulate.
func generateCostly(seed int) *costlyWorld {
	const lasts, exits = 2 * time.Hour, 4
	random := rand.New(rand.NewPCG(uint64(seed), 13))
	site := costlySite{
		key:         weighted(random, []int{75, 25}, byAddress, byEverybody),
		announces:   weighted(random, []int{30, 30, 40}, saysNothing, saysTruth, saysQuota),
		cost:        weighted(random, []int{25, 40, 15, 20}, costsNothing, costsBlock, costsGrowingBlock, costsBan),
		block:       seconds(60 * pick(random, 1.0, 2, 5, 5, 10, 15)),
		strikes:     pick(random, 7, 7, 20),
		liftedAfter: weighted(random, []int{75, 25}, 0, 2*lasts/3),
	}

	perMinute := pick(random, 10, 12, 15)
	demand := uniform(random, 2, 4) * float64(exits*perMinute) / 60
	if site.key == byEverybody {
		perMinute *= exits
	}
	rate := float64(perMinute) / 60
	site.limiter = weighted(random, []int{50, 25, 25},
		limiter.FixedWindow(rate, 60, 0), limiter.SlidingWindow(perMinute, time.Minute), limiter.TokenBucket(rate, float64(perMinute)))

	w := newCostlyWorld(seed, site, demand, lasts)
	w.timeout = seconds(pick(random, 0.0, 0, 10, 20))
	cost := "exceeding the limit costs " + site.cost
	w.traits = append(limitTraits(site.limiter.Kind, site.key, site.announces), cost, "announces "+site.announces+", and "+cost)
	w.traits.addIf(site.liftedAfter > 0, "the limit is lifted")
	return w
}

// costlyWorldCount returns the number of worlds in this family. In a large run it is lower than in
// the other families, because each crawl takes several times as long.
func costlyWorldCount() int { return max(min(*worlds*4/3, 40), *worlds/5) }

func TestWorlds_CostlyLimitsAreRarelyExceeded(t *testing.T) {
	all := inEveryWorld(t, costlyWorldCount(), func(t *testing.T, seed int) outcome {
		w := generateCostly(seed)
		r := crawlWithGateway(t, w.setup)
		o, story := w.outcomeOf(r)
		o.Banned = float64(len(w.banned))
		o.FallsShort = o.Percent < 60
		o.describe("as fast", "seed %d: %.0f%% of the allowed pages, %d rejected, %d timeouts, %d banned; a timeout of %v; %v; %s",
			seed, o.Percent, r.rejected, r.failures["timeout"], len(w.banned), w.timeout, w.site, story)
		return o
	})

	atMost(t, "costly_worlds_median_share_of_pages_missed", all.median(shareMissed), limit{bound: 0.55, goal: 0.1})
}
