package pushback_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// What a limiter counts by.
const byAddress, bySomeAddresses, byEverybody, byLogin, byNothing = "address", "some addresses", "everybody", "login", ""

// What a limiter says in Retry-After. With saysQuota, it also says that a quota is used up, as
// express-rate-limit does.
const saysNothing, saysTruth, saysFiveSeconds, saysQuota = "nothing", "the truth", "always 5 s", "a quota"

// traits describes a generated site, which could serve its crawl in about a minute. A status of 0
// closes the connection.
type traits struct {
	setup
	limiter        limiter.Limiter
	key, announces string
	status         int
	// exempt are the addresses that the limiter does not count. Those in dead always get
	// deadStatus, and the pages in bad get badStatus.
	exempt, dead          map[string]bool
	bad                   map[int]bool
	deadStatus, badStatus int
	// noise is the share of the other requests that get noiseStatus.
	noise       float64
	noiseStatus int
	// section is the prefix of the paths that the limiter covers.
	section string
	// ban, frontPage and otherHosts record what further models do, so that the method truths can
	// report it.
	ban, frontPage *rejection
	otherHosts     map[string]*rejection
	// crawler describes how the crawl differs from a long and patient one of a single host.
	crawler []string
}

// generate draws each trait independently. The exits are a list, and odd seeds send a cookie even
// if the site ignores it.
func generate(seed int) *traits {
	random := rand.New(rand.NewPCG(uint64(seed), 2))
	g := &traits{
		seed:   seed,
		random: random, listed: true, watched: true, gateways: 1, members: pick(random, 4, 8, 20, 50), clients: pick(random, 4, 8, 16, 32),
		pageTime: seconds(uniform(random, 0.3, 0.8)), jitter: 0.2, roundTrip: pick(random, 20*time.Millisecond, 150*time.Millisecond),
		key:         weighted(random, []int{50, 15, 12, 12, 11}, byAddress, bySomeAddresses, byEverybody, byLogin, byNothing),
		status:      weighted(random, []int{50, 20, 20, 10}, 429, 403, 503, 0),
		announces:   weighted(random, []int{50, 40, 10}, saysNothing, saysTruth, saysFiveSeconds),
		deadStatus:  pick(random, 403, 429, 503, 0),
		badStatus:   pick(random, 403, 403, 500, 429),
		noise:       weighted(random, []int{70, 15, 15}, 0, 0.02, 0.05),
		noiseStatus: pick(random, 429, 502, 503, 0),
	}
	g.cookies = g.key == byLogin || seed%2 == 1
	g.model = g.judge
	g.drawLimit(g.drawExits())

	g.bad = map[int]bool{}
	share := weighted(random, []int{65, 20, 15}, 0, 0.01, 0.1)
	for page := range g.pages {
		if random.Float64() < share {
			g.bad[page] = true
		}
	}
	return g
}

// drawExits returns the number of exits that are not dead.
func (g *traits) drawExits() (alive int) {
	dead := int(float64(g.members) * weighted(g.random, []int{60, 20, 10, 10}, 0, 0.25, 0.5, 0.8))
	alive = g.members - dead
	g.dead, g.exempt = map[string]bool{}, map[string]bool{}
	for i, n := range g.random.Perm(g.members) {
		switch {
		case i < dead:
			g.dead[member(n)] = true
		case g.key == bySomeAddresses && i >= dead+alive/4:
			g.exempt[member(n)] = true
		}
	}
	return alive
}

func (g *traits) drawLimit(alive int) {
	keys := 1.0
	if g.key == byAddress || g.key == bySomeAddresses {
		keys = float64(alive)
	}
	rate := float64(g.clients) / (g.pageTime + g.roundTrip).Seconds()
	g.limiter = newLimiter(g.random, max(0.2, rate*uniform(g.random, 0.15, 0.7)/keys), g.pageTime)
	if g.key != bySomeAddresses && g.key != byNothing {
		rate = min(rate, g.limiter.Rate*keys)
	}
	g.pages = int(60 * min(rate, 25))
}

func (g *traits) judge(v *visit) *rejection {
	if g.dead[v.member()] {
		v.cause = aBadExit
		return status(g.deadStatus)
	}

	left := g.limit(v)
	if left > 0 {
		v.cause = aLimit
	}

	switch {
	case left > 0 && g.announces == saysTruth:
		return status(g.status).with("Retry-After", fmt.Sprint(math.Ceil(left.Seconds())))
	case left > 0 && g.announces == saysQuota:
		reset := fmt.Sprint(math.Ceil(left.Seconds()))
		return status(g.status).with("Retry-After", reset).with("RateLimit-Remaining", "0").with("RateLimit-Reset", reset)
	case left > 0 && g.announces == saysFiveSeconds:
		return status(g.status).with("Retry-After", "5")
	case left > 0:
		return status(g.status)
	case g.bad[v.page()]:
		v.cause = aBadURL
		return status(g.badStatus)
	case g.random.Float64() < g.noise:
		v.cause = chance
		return status(g.noiseStatus)
	}
	return nil
}

// limit returns for how long the limiter rejects requests like v.
func (g *traits) limit(v *visit) time.Duration {
	switch {
	case g.key == byNothing, g.key == byLogin && v.cookie == "", g.exempt[v.member()]:
		return 0
	case !strings.HasPrefix(v.url, g.section):
		return 0
	case g.key == byLogin:
		return g.limiter.Take(v.cookie, v.cookieBusy, v.now)
	case g.key == byEverybody:
		return g.limiter.Take("", v.allBusy, v.now)
	}
	return g.limiter.Take(v.address, v.busy, v.now)
}

// wanted counts the pages that can be fetched.
func (g *traits) wanted() int { return g.pages - len(g.bad) - len(g.hopeless) }

func (g *traits) String() string {
	name := func(status int) string {
		if status == 0 {
			return "a close"
		}
		return fmt.Sprint(status)
	}

	distance := fmt.Sprint("round trip ", g.roundTrip)
	if g.flaky != nil {
		distance = g.flaky.String()
	}
	parts := []string{fmt.Sprintf("%d exits, %d clients, %d pages, %s", g.members, g.clients, g.pages, distance)}

	optional := map[string]bool{
		fmt.Sprintf("%s for %s, with %s, announces %s", g.limiter.Name, g.key, name(g.status), g.announces): g.key != byNothing,
		fmt.Sprintf("exits that always get %s: %d", name(g.deadStatus), len(g.dead)):                        len(g.dead) > 0,
		fmt.Sprintf("URLs that always get %d: %d", g.badStatus, len(g.bad)):                                 len(g.bad) > 0,
		fmt.Sprintf("tries that get %s by chance: %.0f%%", name(g.noiseStatus), 100*g.noise):                g.noise > 0,
		"with a cookie": g.cookies,
	}

	for _, part := range slices.Sorted(maps.Keys(optional)) {
		if optional[part] {
			parts = append(parts, part)
		}
	}
	return strings.Join(append(parts, g.crawler...), "; ")
}
