package pushback_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

const (
	longestStory, mostRequests = 3 * time.Hour, 20_000
	// healthyEnding is how long the healthy end of a story must be for the auditor to check the
	// recovery. A fast client would exceed mostRequests in that time, so it sends nothing for most
	// of it.
	healthyEnding = 13 * time.Minute
)

// episode is a time in which a site behaves in one way.
type episode struct {
	name  string
	lasts time.Duration
	// model is nil if the site serves every request.
	model model
	// allowed is how many pages a second the crawl could get. It is 0 during an outage, and while
	// the clients send nothing.
	allowed     float64
	clientsRest bool
}

// changingWorld is a site that changes while clients ask for a steady number of pages a second.
type changingWorld struct {
	setup
	demand   float64
	episodes []episode
	traits   traitNames
}

func newChangingWorld(seed int, demand float64) *changingWorld {
	c := &changingWorld{demand: demand,
		seed: seed, random: rand.New(rand.NewPCG(uint64(seed), 10)), listed: true, members: 4, gateways: 1, pages: math.MaxInt,
		pageTime: 200 * time.Millisecond, jitter: 0.2, roundTrip: 20 * time.Millisecond, clients: int(math.Ceil(demand / 2))}

	var began time.Time
	c.model = func(v *visit) *rejection {
		began = cmp.Or(began, v.now)
		if e, _ := c.episodeAt(v.now.Sub(began)); e.model != nil {
			return e.model(v)
		}
		return nil
	}

	c.nextRequest = func(client int, last time.Duration) time.Duration {
		interval := seconds(float64(c.clients) / c.demand)
		next := last + interval
		if e, ends := c.episodeAt(next); e.clientsRest {
			next = ends + interval*time.Duration(client)/time.Duration(c.clients)
		}
		return next
	}

	return c
}

// episodeAt returns the episode at that time of the crawl, and its end.
func (c *changingWorld) episodeAt(at time.Duration) (_ episode, ends time.Duration) {
	for _, e := range c.episodes {
		if ends += e.lasts; at < ends {
			return e, ends
		}
	}
	return episode{}, ends
}

func (c *changingWorld) then(e episode) {
	c.episodes = append(c.episodes, e)
	c.crawlTime += e.lasts
}

func (c *changingWorld) healthy(lasts time.Duration) episode {
	return episode{name: "healthy", lasts: lasts, allowed: c.demand}
}

func rest(lasts time.Duration) episode {
	return episode{name: "no requests", lasts: lasts, clientsRest: true}
}

func (c *changingWorld) strays(lasts time.Duration, share float64, code int) episode {
	name := fmt.Sprintf("%d for %.3g%% of the tries", code, 100*share)
	return episode{name: name, lasts: lasts, allowed: c.demand, model: byChance(c.random, share, status(code))}
}

// overload is an outage that lets some tries through.
func (c *changingWorld) overload(lasts time.Duration, share float64, code int) episode {
	e := c.strays(lasts, share, code)
	e.allowed = 0
	return e
}

// limited returns an episode in which the site applies l for each key. key is byAddress,
// byEverybody or byLogin.
func (c *changingWorld) limited(lasts time.Duration, l limiter.Limiter, key string, code int, announces string) episode {
	g := &traits{setup: c.setup, limiter: l, key: key, status: code, announces: announces}
	name := fmt.Sprintf("%s for %s, with %d, announces %s", l.Name, key, code, announces)
	return episode{name: name, lasts: lasts, allowed: min(c.demand, l.Rate*c.keys(key)), model: g.judge}
}

// keys returns how many separate counters a limit has if it counts by key.
func (s *setup) keys(key string) float64 {
	if key == byAddress {
		return float64(s.members)
	}
	return 1
}

func (e episode) beside(other episode) episode {
	e.name += ", and " + other.name
	e.model = either(e.model, other.model)
	return e
}

// generateChanging draws a sequence of episodes: limits that begin, change and end, overloads,
// random rejections and deploys.
func generateChanging(seed int) *changingWorld {
	demands := []float64{1.0 / 60, 0.1, 0.5, 2, 5, 20, 50}
	c := newChangingWorld(seed, pick(rand.New(rand.NewPCG(uint64(seed), 11)), demands...))
	random := c.random
	c.members = pick(random, 4, 8, 20)
	c.gateways = pick(random, 1, 1, 1, 2)

	key := weighted(random, []int{45, 35, 20}, byAddress, byEverybody, byLogin)
	if key == byLogin {
		c.cookies = true
		c.balancing = oneAddress
	}

	code, announces := pick(random, 429, 429, 503), pick(random, saysNothing, saysTruth)
	c.traits = traitNames{"a limit for " + key, fmt.Sprint("a limit with ", code), "announces " + announces}
	c.traits.addIf(c.demand < 1, "a slow crawl")
	c.traits.addIf(c.demand >= 5, "a fast crawl")

	active := min(longestStory, seconds(mostRequests/c.demand)).Seconds() * uniform(random, 0.3, 1)
	story := seconds(0.6 * active)
	c.then(c.healthy(story / 10))
	for c.crawlTime < story {
		c.then(c.drawEpisode(seconds(active*uniform(random, 0.08, 0.25)), key, code, announces))
	}

	ending := seconds(0.15 * active)
	c.then(c.healthy(ending))
	if ending < healthyEnding {
		c.then(rest(healthyEnding - ending))
		c.then(c.healthy(min(ending/4, time.Minute)))
	}
	return c
}

func (c *changingWorld) drawEpisode(lasts time.Duration, key string, code int, announces string) episode {
	random := c.random
	rate := c.demand * uniform(random, 0.15, 0.8) / c.keys(key)
	byTheMinute := limiter.FixedWindow(max(rate, 1.0/60), 60, 0)
	byTheMinute.Rate = max(math.Round(60*rate), 1) / 60
	l := byTheMinute
	if rate >= 1 && random.IntN(4) > 0 { // the other kinds round a low rate too much
		l = newLimiter(random, math.Round(rate), c.pageTime)
	}

	strays := c.strays(lasts, pick(random, 0.005, 0.02, 0.05, 0.2), pick(random, code, 429, 502, 503))
	return weighted(random, []int{30, 15, 10, 15, 15, 15},
		c.limited(lasts, l, key, code, announces), c.limited(lasts, l, key, code, announces).beside(strays), strays,
		c.overload(min(lasts, 10*time.Minute), uniform(random, 0.4, 0.9), pick(random, 503, 503, 429)),
		c.overload(min(lasts, seconds(uniform(random, 10, 300))), 1, pick(random, 429, 502, 503)), c.healthy(lasts))
}

// pagesBetween counts the pages that were delivered in that part of the crawl.
func (r *result) pagesBetween(from, until time.Duration) (count float64) {
	for _, at := range r.deliveredAt {
		if at >= from && at < until {
			count++
		}
	}
	return count
}

// score returns how many of the allowed pages have arrived, and a description of each episode.
// Extra pages in one episode do not make up for missing ones in another.
func (c *changingWorld) score(r *result) (got, allowed float64, story string) {
	var from time.Duration
	var parts []string
	for _, e := range c.episodes {
		possible, delivered := math.Floor(e.allowed*e.lasts.Seconds()), r.pagesBetween(from, from+e.lasts)
		got += min(delivered, possible)
		allowed += possible
		parts = append(parts, fmt.Sprintf("from %.0f s, %s: %.0f of %.0f", from.Seconds(), e.name, delivered, possible))
		from += e.lasts
	}
	return got, allowed, strings.Join(parts, "; ")
}

// outcomeOf returns the outcome of r, in which only the allowed pages count. story says how many
// pages each episode has had.
func (c *changingWorld) outcomeOf(r *result) (o outcome, story string) {
	got, allowed, story := c.score(r)
	o = r.outcome(0, c.traits)
	o.Pages = got
	o.Percent = 100 * got / allowed
	o.Seconds = 0 // The episodes fix the length of the crawl.
	return o, story
}

func shareMissed(o outcome) float64 { return 1 - o.Percent/100 }

func TestWorlds_ChangingSitesAreCrawledAsFastAsTheyAllow(t *testing.T) {
	all := inEveryWorld(t, (2**worlds+4)/5, func(t *testing.T, seed int) outcome {
		c := generateChanging(seed)
		r := crawlWithGateway(t, c.setup)
		o, story := c.outcomeOf(r)
		o.FallsShort = o.Percent < 80
		o.describe("as fast", "seed %d: %.0f%% of the allowed pages, %d rejected; %.2g pages a second, %d exits, gateways: %d; %s",
			seed, o.Percent, r.rejected, c.demand, c.members, c.gateways, story)
		return o
	})

	atMost(t, "changing_worlds_median_share_of_pages_missed", all.median(shareMissed), limit{bound: 0.1, goal: 0.05})
	atMost(t, "changing_worlds_p95_share_of_pages_missed", all.quantile(0.95, shareMissed), limit{bound: 0.55, goal: 0.2})
}
