package pushback_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// blocksUnevenly allows each of four addresses 30 pages a minute, and then blocks it for six to nine
// minutes. The blocks differ in length, so that the exits are soon closed at different times.
func blocksUnevenly(code int, announces string) func(seed int) *costlyWorld {
	return func(seed int) *costlyWorld {
		w := &costlyWorld{changingWorld: newChangingWorld(seed, 4)}
		w.clients = 8
		w.pageTime = 500 * time.Millisecond

		window := limiter.SlidingWindow(30, time.Minute)
		ends := map[string]time.Time{}
		blocking := window
		blocking.Take = func(address string, busy int, now time.Time) time.Duration {
			if !now.Before(ends[address]) && window.Take(address, busy, now) > 0 {
				ends[address] = now.Add(seconds(60 * uniform(w.random, 6, 9)))
			}
			return max(ends[address].Sub(now), 0)
		}
		w.then(w.limited(2*time.Hour, blocking, byAddress, code, announces))
		return w
	}
}

func TestALongBlockTeachesARateWhateverItsStatus(t *testing.T) {
	stories := map[string]costlyStory{}
	for _, code := range []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable} {
		stories[fmt.Sprint(code)] = costlyStory{world: blocksUnevenly(code, saysTruth), leastPercent: 60}
	}
	checkStories(t, stories)
}

func TestAStatedEndOfAServerErrorSlowsLittleAtASiteWithoutALimit(t *testing.T) {
	const minute = time.Minute
	comeBackLater := status(http.StatusServiceUnavailable).with("Retry-After", "300")
	deploy := episode{name: "a deploy", lasts: 5 * minute, model: always(comeBackLater)}
	checkStories(t, map[string]costlyStory{
		"a deploy": {from: 12 * minute, leastPercent: 95, world: withoutLimit(func(c *changingWorld) []episode {
			return []episode{c.healthy(5 * minute), deploy, c.healthy(10 * minute)}
		})},
		"two deploys": {from: 20 * minute, leastPercent: 80, world: withoutLimit(func(c *changingWorld) []episode {
			return []episode{c.healthy(5 * minute), deploy, c.healthy(3 * minute), deploy, c.healthy(20 * minute)}
		})},
		"by chance": {leastPercent: 50, world: withoutLimit(func(c *changingWorld) []episode {
			c.members = 10
			strays := c.healthy(time.Hour)
			strays.model = byChance(c.random, 0.01, comeBackLater)
			return []episode{strays}
		})},
	})
}

// sharedQuota is a site that allows each address 30 pages in a period. Another crawler uses the first
// proxy too, and leaves only some of its pages.
type sharedQuota struct {
	exits, left int
	period      time.Duration
	announces   string
}

func (q sharedQuota) world(seed int) *costlyWorld {
	const pages = 30
	period := q.period.Seconds()
	whole := limiter.FixedWindow(pages/period, period, 0)
	shared := limiter.FixedWindow(float64(q.left)/period, period, 0)

	uneven := whole
	uneven.Rate = float64(pages*(q.exits-1)+q.left) / period / float64(q.exits)
	uneven.Take = func(address string, busy int, now time.Time) time.Duration {
		if address == "member-0" {
			return shared.Take(address, busy, now)
		}
		return whole.Take(address, busy, now)
	}

	w := &costlyWorld{changingWorld: newChangingWorld(seed, 2*whole.Rate*float64(q.exits))}
	w.members = q.exits
	w.statesQuota = q.announces == saysQuota
	w.clients = 8
	w.then(w.limited(12*q.period, uneven, byAddress, http.StatusTooManyRequests, q.announces))
	return w
}

func TestTheQuotaOfOneExitSetsNoRateForExitsThatGetMore(t *testing.T) {
	stories := map[string]costlyStory{}
	for name, q := range map[string]sharedQuota{
		"one of five has a sixth":   {exits: 5, left: 5, period: time.Minute, announces: saysQuota},
		"one of five has half":      {exits: 5, left: 15, period: time.Minute, announces: saysQuota},
		"one of two has a sixth":    {exits: 2, left: 5, period: time.Minute, announces: saysQuota},
		"a period of 20 seconds":    {exits: 5, left: 5, period: 20 * time.Second, announces: saysQuota},
		"a period of five minutes":  {exits: 5, left: 5, period: 5 * time.Minute, announces: saysQuota},
		"only Retry-After is given": {exits: 5, left: 5, period: time.Minute, announces: saysTruth},
	} {
		stories[name] = costlyStory{world: q.world, from: 3 * q.period, leastPercent: 70}
	}
	checkStories(t, stories)
}

// outageUnderLimit is an outage in the middle of a crawl that a limit of 30 pages a minute for each
// address slows down.
type outageUnderLimit struct {
	exits       int
	limitStatus int
	status      int
	lasts       time.Duration
}

// speedAfterwards returns the speed from five minutes after the outage on, as a percentage of the
// speed before it.
func (o outageUnderLimit) speedAfterwards(t *testing.T, seed int) float64 {
	const settling, measured = 5 * time.Minute, 15 * time.Minute
	c := newChangingWorld(seed, float64(o.exits))
	c.members = o.exits
	c.clients = 8

	// Each seed lets the outage begin in another part of the window.
	lasts := settling + measured + time.Duration(seed)*25*time.Second
	limited := c.limited(lasts, limiter.FixedWindow(0.5, 60, 0), byAddress, o.limitStatus, saysNothing)
	c.then(limited)
	c.then(c.overload(o.lasts, 1, o.status))
	c.then(limited)

	r := crawlWithGateway(t, c.setup)
	from := lasts + o.lasts + settling
	return 100 * r.pagesBetween(from, from+measured) / r.pagesBetween(lasts-measured, lasts)
}

func (o outageUnderLimit) check(t *testing.T) {
	var speeds []float64
	for seed := range 3 {
		speeds = append(speeds, o.speedAfterwards(t, seed))
	}

	t.Logf("%.0f%% of the earlier speed", speeds)
	if slices.Sort(speeds); speeds[1] < 90 {
		t.Errorf("the median is %.0f%% of the earlier speed, want at least 90%%", speeds[1])
	}
}

func TestAnOutageOfALimitedSiteLeavesTheCrawlItsSpeed(t *testing.T) {
	tier.Full(t, "each crawl simulates up to an hour")
	stories := []outageUnderLimit{
		{exits: 1, limitStatus: 503, status: 503, lasts: 4 * time.Minute},
		{exits: 4, limitStatus: 503, status: 503, lasts: 7 * time.Minute},
	}
	for i, lasts := range []time.Duration{4 * time.Minute, 7 * time.Minute, 30 * time.Minute} {
		for j, code := range []int{500, 502, 503, 504} {
			exits := []int{4, 1}[(i+j)%2] // Each length and each status is crawled with both lists.
			stories = append(stories, outageUnderLimit{exits: exits, limitStatus: 429, status: code, lasts: lasts})
		}
	}

	for _, o := range stories {
		t.Run(fmt.Sprintf("%d for %v under a limit with %d, exits: %d", o.status, o.lasts, o.limitStatus, o.exits), o.check)
	}
}
