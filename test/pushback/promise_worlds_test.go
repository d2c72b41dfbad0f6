package pushback_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// personalWorld is a generated site whose requests have cookies, keys or state, so that few of them
// may be sent twice or be used as a control request.
type personalWorld struct {
	*traits
	about []string
	// names has the traits of the requests, and what the user has stated.
	names traitNames
	// mayBuy bounds the purchases of its pool.
	mayBuy int
}

type namedPersonalization struct {
	name   string
	change personalization
}

func (p *personalWorld) String() string {
	return p.traits.String() + "; " + strings.Join(p.about, "; ")
}

func (p *personalWorld) describe(format string, values ...any) {
	p.about = append(p.about, fmt.Sprintf(format, values...))
}

// generatePersonal draws the traits that keep a page from being used as a control request. Every
// page that the site does not forbid can still be fetched.
func generatePersonal(seed int) *personalWorld {
	p := &personalWorld{traits: generate(seed)}
	random := rand.New(rand.NewPCG(uint64(seed), 6))
	p.shorten(300)
	p.drawDefence(random)
	p.drawURLs(random)

	if frontPage := pick(random, nil, fromCache, status(http.StatusForbidden), toHomePage); frontPage != nil {
		p.model = either(when(isFrontPage, frontPage), p.model)
		p.frontPage = frontPage
		p.describe("/ always gets %d", frontPage.status)
	}
	if random.IntN(3) == 0 {
		p.flaky = drawFlakyExits(seed)
	}
	return p
}

// drawDefence replaces the limiter of some worlds with bans, or with no defence at all.
func (p *personalWorld) drawDefence(random *rand.Rand) {
	kind := random.IntN(10)
	p.listed = false
	p.newExit = 20 * time.Second

	if kind >= 4 {
		var limited fleetWorld
		limited.setup = p.setup
		limited.withLimit(p.traits)
		p.mayBuy = limited.bought
		return
	}

	p.key = byNothing
	p.dead = nil
	p.noise = 0
	p.members = pick(random, 4, 8)
	p.pages = 300
	if kind == 0 {
		return
	}

	after := 40 + random.IntN(40)
	p.pages = 2 * after * p.members
	p.mayBuy = math.MaxInt // the tries for forbidden URLs use up the quota too
	p.ban = status(http.StatusForbidden)
	p.model = either(quota(after, p.ban), p.model)
	p.describe("a ban after %d requests", after)
}

func (p *personalWorld) drawURLs(random *rand.Rand) {
	urls := pick(random, []namedPersonalization{
		{"plain URLs", together()}, {"a query", withQuery}, {"UUIDs", withUUID}, {"polling", polling}, {"a cursor in the query", cursorInQuery},
		{"an account for each client", ownAccount},
	}...)
	sender := pick(random, []namedPersonalization{
		{"no key", together()}, {"no key", together()}, {"a tracking cookie", trackingCookie}, {"a key in a field", keyInField}, {"a key in the URL", keyInURL},
	}...)

	if urls.name == "polling" || urls.name == "a cursor in the query" { // these URLs name no page
		p.bad = nil
	}

	p.personalize = together(urls.change, sender.change)
	p.sessions = random.IntN(5) == 0
	p.names = append(p.names, urls.name, sender.name)
	p.describe("%s; %s; sessions: %t", urls.name, sender.name, p.sessions)
}

// generateDemanding adds settings that a user can state, and traits under which pages are lost with
// or without a gateway. Only the auditor judges these worlds.
func generateDemanding(seed int) *personalWorld {
	p := generatePersonal(seed)
	p.shorten(120)
	p.watched = false
	spec := &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
	p.site = spec

	for i, trait := range []struct {
		name string
		add  func(*rand.Rand)
	}{
		{"a controlPath", func(*rand.Rand) { spec.ControlPath = "/health" }},
		{"a stated maxTries", func(random *rand.Rand) { spec.MaxTries = pick(random, 1, 2, 2, 3, 5) }},
		{"a stated total rate", func(*rand.Rand) { spec.RateLimit.Total = site.Rate{Count: 5, Seconds: 1} }},
		{"a stated rate per exit", func(*rand.Rand) { spec.RateLimit.PerExit = site.Rate{Count: 1, Seconds: 1} }},
		{"a Crawl-delay", func(*rand.Rand) { p.robots = "User-agent: *\nCrawl-delay: 1\n" }},
		{"a price", func(*rand.Rand) { p.perGB = money.Amount(1) }},
		{"slow pages", func(random *rand.Rand) { p.delay = slowEvery(pick(random, 4, 10, 30)) }},
		{"links that work once", func(random *rand.Rand) { p.model = worksOnce(status(pick(random, 403, 404, 410)), p.model) }},
		{"a run of URLs that fail", func(random *rand.Rand) {
			p.model = either(p.model, pages(func(page int) bool { return page/10 == 4 }, status(pick(random, 403, 429, 500, 502, 503, 0))))
		}},
		{"cookies that are tied to an address", func(*rand.Rand) {
			p.sessions = true
			p.personalize = together(p.personalize, ownCookie)
			p.model = either(tiesCookies(), p.model)
		}},
		{"two principals", func(*rand.Rand) { p.principals = 2 }},
		{"two gateways", func(*rand.Rand) { p.gateways = 2 }},
		{"a timeout", func(random *rand.Rand) { p.timeout = seconds(pick(random, 10.0, 30)) }},
	} {
		random := rand.New(rand.NewPCG(uint64(seed), uint64(200+i)))
		if random.IntN(4) == 0 {
			trait.add(random)
			p.names = append(p.names, trait.name)
			p.describe("%s", trait.name)
		}
	}

	p.crawlTime = 5 * time.Minute
	return p
}

func auditDemanding(t *testing.T, count int) {
	inEveryWorld(t, count, func(t *testing.T, seed int) outcome {
		p := generateDemanding(seed)
		t.Log(p)
		r := crawlWithGateway(t, p.setup)
		o := r.outcome(0, append(p.siteTraits(), p.names...))
		o.describe("audited", "seed %d: %v; %v", seed, r, p)
		return o
	})
}

func TestWorlds_PromisesHoldWhateverTheUserStates(t *testing.T) {
	auditDemanding(t, *worlds)
	printFigure("promises_worlds_without_breach", float64(*worlds))
}

func TestPromisesHoldInFixedWorlds(t *testing.T) { auditDemanding(t, 24) }

// crawlPersonal crawls the personal worlds with clients that have that timeout and no retries.
func crawlPersonal(t *testing.T, timeout time.Duration) (all outcomes, lostPercent float64) {
	all = inEveryWorld(t, (*worlds+1)/2, func(t *testing.T, seed int) outcome {
		p := generatePersonal(seed)
		p.timeout = timeout
		r := crawlWithGateway(t, p.setup)
		o := r.outcome(p.wanted(), append(p.siteTraits(), p.names...))
		o.NeedlessPurchase = len(r.purchases) > p.mayBuy
		o.judgeAdvice(t, seed, r, p.truths(), p)
		o.FallsShort = o.Lost > 0 || o.NeedlessPurchase
		o.describe("whole", "seed %d, timeout %v: %.0f lost; bought needlessly: %t; %v %v; %v", seed, timeout, o.Lost, o.NeedlessPurchase, r, r.failures, p)
		return o
	})

	lost := all.sum(func(o outcome) float64 { return o.Lost })
	return all, 100 * lost / (lost + all.sum(func(o outcome) float64 { return o.Pages }))
}

func TestWorlds_PersonalCrawlsStillFindBansAndLimits(t *testing.T) {
	t.Run("patient", func(t *testing.T) {
		all, lostPercent := crawlPersonal(t, 180*time.Second)
		atMost(t, "personal_worlds_lost_percent", lostPercent, bound(1))
		printFigure("personal_worlds_share_with_needless_purchase", all.share(func(o outcome) bool { return o.NeedlessPurchase }))
		withPools = append(withPools, all...)
		all.checkAdvice(t, "personal_worlds", 0.04, mostFalseElsewhere)
	})
	t.Run("impatient", func(t *testing.T) {
		_, lostPercent := crawlPersonal(t, 30*time.Second)
		printFigure("personal_worlds_lost_percent_in_30s", lostPercent)
	})
}
