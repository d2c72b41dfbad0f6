package pushback_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// costlyStory is a long crawl through four exits. Its bounds are on the medians of its crawls, with
// three seeds.
type costlyStory struct {
	world func(seed int) *costlyWorld
	// After the time from, the crawl must get leastPercent of the pages that its last episode allows.
	from         time.Duration
	leastPercent float64
	// mostTimeouts is only for clients with a timeout.
	mostTimeouts, mostBanned float64
	// repeats is how often each seed is crawled again, for a story whose crawls vary much by chance.
	repeats int
}

func (story costlyStory) check(t *testing.T) {
	var all outcomes
	const seeds = 3
	for n := range seeds * (1 + story.repeats) {
		seed := n % seeds
		w := story.world(seed)
		w.roundTrip = time.Duration(4+23*seed) * time.Millisecond
		r := crawlWithGateway(t, w.setup)

		o := r.outcome(0, nil)
		allowed := w.episodes[len(w.episodes)-1].allowed * (w.crawlTime - story.from).Seconds()
		o.Percent = 100 * r.pagesBetween(story.from, w.crawlTime) / allowed
		o.Banned = float64(len(w.banned))
		t.Logf("%.0f%% of the allowed pages, %.0f rejected, %.0f timeouts, %.0f banned", o.Percent, o.Rejections, o.Timeouts, o.Banned)
		all = append(all, o)
	}

	if got := all.median(func(o outcome) float64 { return o.Percent }); got < story.leastPercent {
		t.Errorf("got %.0f%% of the allowed pages, want at least %.0f%%", got, story.leastPercent)
	}
	if got := all.median(func(o outcome) float64 { return o.Timeouts }); got > story.mostTimeouts {
		t.Errorf("got %.0f timeouts, want at most %.0f", got, story.mostTimeouts)
	}
	if got := all.median(func(o outcome) float64 { return o.Banned }); got > story.mostBanned {
		t.Errorf("%.0f addresses were banned, want at most %.0f", got, story.mostBanned)
	}
}

func checkStories(t *testing.T, stories map[string]costlyStory) {
	tier.Full(t, "each story simulates hours")
	for name, story := range stories {
		t.Run(name, story.check)
	}
}

// blocksFor returns a world whose site allows 20 pages in any minute for each of four addresses,
// and blocks for the time block when that is exceeded. The clients want three times as many pages.
func blocksFor(block time.Duration, key, announces string) func(seed int) *costlyWorld {
	return func(seed int) *costlyWorld {
		site := costlySite{limiter: limiter.SlidingWindow(20, time.Minute), key: key, announces: announces, cost: costsBlock, block: block}
		if key == byEverybody {
			site.limiter = limiter.SlidingWindow(80, time.Minute)
		}
		return newCostlyWorld(seed, site, 4, 3*time.Hour)
	}
}

func TestALimitThatBlocksIsRarelyExceeded(t *testing.T) {
	const minute, hour = time.Minute, time.Hour
	checkStories(t, map[string]costlyStory{
		"one minute":             {world: blocksFor(minute, byAddress, saysTruth), from: hour, leastPercent: 50},
		"one minute, unstated":   {world: blocksFor(minute, byAddress, saysNothing), from: hour, leastPercent: 50},
		"five minutes":           {world: blocksFor(5*minute, byAddress, saysTruth), from: hour, leastPercent: 60},
		"five minutes, unstated": {world: blocksFor(5*minute, byAddress, saysNothing), from: hour, leastPercent: 60},
		"five minutes, for all":  {world: blocksFor(5*minute, byEverybody, saysTruth), from: hour, leastPercent: 60},
		"15 minutes":             {world: blocksFor(15*minute, byAddress, saysTruth), from: hour, leastPercent: 35},
		"15 minutes, unstated":   {world: blocksFor(15*minute, byAddress, saysNothing), from: hour, leastPercent: 35},
		"15 minutes, for all":    {world: blocksFor(15*minute, byEverybody, saysTruth), from: hour, leastPercent: 35},
	})
}

// quotaOf returns a site that states a quota for each address. The quota is reset after period, and
// amounts to 20 pages a minute.
func quotaOf(period time.Duration) costlySite {
	return costlySite{limiter: limiter.FixedWindow(20.0/60, period.Seconds(), 0), key: byAddress, announces: saysQuota, cost: costsNothing}
}

func TestAStatedQuotaIsSpreadOverItsPeriod(t *testing.T) {
	const minute, hour = time.Minute, time.Hour
	impatient := func(seed int) *costlyWorld {
		w := newCostlyWorld(seed, quotaOf(minute), 8, hour)
		w.timeout = 20 * time.Second
		return w
	}
	banning := func(period time.Duration) func(int) *costlyWorld {
		return func(seed int) *costlyWorld {
			site := quotaOf(period)
			site.cost = costsBan
			site.strikes = 7
			w := newCostlyWorld(seed, site, 4, hour)
			w.clients = 4
			return w
		}
	}
	threeGateways := func(seed int) *costlyWorld {
		w := newCostlyWorld(seed, quotaOf(minute), 4, 20*minute)
		w.gateways = 3
		return w
	}
	ofLogin := func(seed int) *costlyWorld {
		site := quotaOf(minute)
		site.key = byLogin
		w := newCostlyWorld(seed, site, 4, 20*minute)
		w.cookies = true
		return w
	}
	// Another crawler has left only two pages of the first period.
	leftover := func(seed int) *costlyWorld {
		site := quotaOf(minute)
		site.limiter = limiter.FixedWindow(1, 30, 0)
		w := newCostlyWorld(seed, site, 8, 30*minute)

		judge := w.model
		taken := map[string]bool{}
		w.model = func(v *visit) *rejection {
			for i := 0; i < 28 && !taken[v.address]; i++ {
				site.limiter.Allows(v.address, v.now)
			}
			taken[v.address] = true
			return judge(v)
		}
		return w
	}

	checkStories(t, map[string]costlyStory{
		"clients with a timeout":          {world: impatient, leastPercent: 85, mostTimeouts: 60},
		"a ban at the seventh rejection":  {world: banning(minute), leastPercent: 85, mostBanned: 1},
		"the same with a period of 15 s":  {world: banning(15 * time.Second), leastPercent: 85, mostBanned: 1},
		"a crawl that begins with a rest": {world: leftover, from: 15 * minute, leastPercent: 85},
		"three gateways":                  {world: threeGateways, leastPercent: 85, repeats: 2},
		"a login":                         {world: ofLogin, leastPercent: 85},
		"a period of 15 minutes":          {world: func(seed int) *costlyWorld { return newCostlyWorld(seed, quotaOf(15*minute), 4, 2*hour) }, leastPercent: 85},
	})
}

// withoutLimit returns a world with the episodes of story, whose clients want two pages a second.
func withoutLimit(story func(c *changingWorld) []episode) func(seed int) *costlyWorld {
	return func(seed int) *costlyWorld {
		w := &costlyWorld{changingWorld: newChangingWorld(seed, 2)}
		w.clients = 4
		for _, e := range story(w.changingWorld) {
			w.then(e)
		}
		return w
	}
}

func TestALongClosureThatNoRateHasCausedSlowsLittle(t *testing.T) {
	const minute = time.Minute
	deploy := func(c *changingWorld) episode { return c.overload(5*minute, 1, http.StatusTooManyRequests) }
	checkStories(t, map[string]costlyStory{
		"a deploy": {from: 12 * minute, leastPercent: 95, world: withoutLimit(func(c *changingWorld) []episode {
			return []episode{c.healthy(5 * minute), deploy(c), c.healthy(20 * minute)}
		})},
		"two deploys": {from: 20 * minute, leastPercent: 80, world: withoutLimit(func(c *changingWorld) []episode {
			return []episode{c.healthy(5 * minute), deploy(c), c.healthy(3 * minute), deploy(c), c.healthy(30 * minute)}
		})},
		"a deploy under a cheap limit": {from: 22 * minute, leastPercent: 75, world: withoutLimit(func(c *changingWorld) []episode {
			limit := c.limited(15*minute, limiter.TokenBucket(1.0/3, 5), byAddress, http.StatusTooManyRequests, saysNothing)
			return []episode{limit, deploy(c), limit, limit}
		})},
		"a long Retry-After by chance": {leastPercent: 50, world: withoutLimit(func(c *changingWorld) []episode {
			c.members = 10
			strays := c.healthy(time.Hour)
			strays.model = byChance(c.random, 0.01, status(http.StatusTooManyRequests).with("Retry-After", "300"))
			return []episode{strays}
		})},
	})
}
