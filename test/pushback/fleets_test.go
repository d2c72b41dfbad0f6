package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// fleetWorld is a generated site behind a pool whose new exits take 90 seconds. It also has the
// bounds for the cost of its crawl.
type fleetWorld struct {
	setup
	about  string
	traits traitNames
	truths truths
	// lost counts the pages that cannot be fetched, and bought is the most purchases allowed. free
	// says that no page may go through the vendor.
	lost, bought int
	free         bool
	// hasLogin says that the site limits the cookie that all clients share.
	hasLogin bool
}

// generateFleet adds sessions, a second gateway and a vendor in the next tier independently.
func generateFleet(seed int) *fleetWorld {
	random := rand.New(rand.NewPCG(uint64(seed), 3))
	g := generate(seed)
	f := &fleetWorld{setup: g.setup}
	f.listed = false
	f.newExit = 90 * time.Second
	f.parameters = ",wait=300"
	f.sessions = random.IntN(4) == 0
	f.gateways = pick(random, 1, 1, 2)
	f.vendor = random.IntN(2) == 0

	switch random.IntN(5) {
	case 0:
		f.withBans(random)
	case 1:
		f.withOutage(random)
	default:
		f.withLimit(g)
	}
	return f
}

func (f *fleetWorld) withLimit(g *traits) {
	f.about = g.String()
	f.traits = g.siteTraits()
	f.truths = g.truths()
	f.lost = len(g.bad)
	f.bought = len(g.dead)
	f.hasLogin = g.key == byLogin

	// Under a limit whose period exceeds 5 seconds, refusals or closed connections can go on for
	// more than 15 seconds.
	mayLast := g.key != byNothing && g.limiter.Period > 5*time.Second && (g.status == 0 || g.status == 403 && g.announces != saysTruth)
	switch {
	case !mayLast:
	case g.key == byAddress || g.key == bySomeAddresses:
		f.bought += f.members
	default:
		f.bought += 2 // trials
	}
	// Until the site has served a page, two closed connections move a request up to the next tier.
	f.free = len(g.dead) == 0 && !mayLast && (g.status != 0 || g.key == byNothing) && (g.noiseStatus != 0 || g.noise == 0)
}

func (f *fleetWorld) withBans(random *rand.Rand) {
	bans := []struct {
		name string
		with *rejection
	}{{"403", status(403)}, {"429", status(429)}, {"503", status(503)}, {"Varnish", varnish}, {"a firewall", refused}, {"a challenge", challenge}}
	ban, n := pick(random, bans...), 40+random.IntN(40)
	f.members = pick(random, 4, 8)
	f.pages = 2 * n * f.members
	f.model = quota(n, ban.with)
	f.truths = truths{mainHost: {ban: signOf(ban.with), bansAll: true, lacksControl: f.cookies}}
	f.bought = f.pages/(n-5) + 1
	f.traits = traitNames{"bans", "a ban by " + ban.name}
	f.about = fmt.Sprintf("%d exits, %d clients; a ban after %d pages by %s", f.members, f.clients, n, ban.name)
}

func (f *fleetWorld) withOutage(random *rand.Rand) {
	code, lasts := pick(random, 429, 500, 502, 503), seconds(uniform(random, 5, 60))
	f.pages = 300
	f.model = outage(lasts, status(code))
	f.truths = truths{mainHost: {outage: signOf(status(code)), lacksControl: f.cookies}}
	f.free = true
	f.traits = traitNames{"an outage"}
	f.about = fmt.Sprintf("%d exits, %d clients; %d for %.0f s", f.members, f.clients, code, lasts.Seconds())
}

// outcomeOf judges a crawl of f by its pages and by what it has spent.
func (f *fleetWorld) outcomeOf(r *result) outcome {
	o := r.outcome(f.pages-f.lost, f.traits)
	o.NeedlessPurchase = len(r.purchases) > f.bought
	o.NeedlessVendorPage = f.free && r.vendorPages > 0
	return o
}

// crawlFleets crawls generated fleets, and checks the advice and the spending. The names of the
// figures that it prints begin with family.
func crawlFleets(t *testing.T, family string, generate func(seed int) *fleetWorld) outcomes {
	all := inEveryWorld(t, (*worlds+1)/2, func(t *testing.T, seed int) outcome {
		f := generate(seed)
		r := crawlWithGateway(t, f.setup)
		o := f.outcomeOf(r)
		o.judgeAdvice(t, seed, r, f.truths, f.about)
		o.FallsShort = o.Lost > 0 || o.NeedlessPurchase || o.NeedlessVendorPage
		o.describe("within its bounds", "seed %d: %v %v; may lose %d and buy %d; may use a vendor: %t, sessions: %t, gateways: %d; %s",
			seed, r, r.failures, f.lost, f.bought, !f.free, f.sessions, f.gateways, f.about)
		return o
	})

	all.noteSpending(family)
	all.checkAdvice(t, family, 0.025, mostFalseElsewhere)
	return all
}

func TestWorlds_PoolsAndVendorsCostOnlyWhatHelps(t *testing.T) {
	crawlFleets(t, "fleets", generateFleet).shareAtMost(t, "fleets_share_with_missing_page", missesAPage, 0.012, 0.02)
}
