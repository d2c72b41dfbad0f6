package pushback_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// drawCrawler draws the traits of the crawler. Each trait has its own random numbers, so that a
// seed keeps its site and its other traits when one trait changes.
func (g *traits) drawCrawler(seed int) {
	g.url = func(page int) (string, string) { return mainHost, fmt.Sprint("/page/", page) }
	for i, trait := range []struct {
		percent int
		draw    func(*rand.Rand)
	}{
		{30, g.drawTimeout}, {30, g.drawRetries}, {20, g.drawConnections}, {15, g.drawLength}, {15, g.drawSection}, {15, g.drawOtherHosts},
	} {
		random := rand.New(rand.NewPCG(uint64(seed), uint64(100+i)))
		if random.IntN(100) < trait.percent {
			trait.draw(random)
		}
	}

	// The clients give up as late as the retry loop.
	g.requeuesUntil = g.wanted()
	g.crawlTime = longestCrawl
}

func (g *traits) describeCrawler(format string, values ...any) {
	g.crawler = append(g.crawler, fmt.Sprintf(format, values...))
}

func (g *traits) drawTimeout(random *rand.Rand) {
	g.timeout = seconds(pick(random, 5.0, 10, 10, 15, 30, 60))
	g.describeCrawler("a timeout of %v", g.timeout)
}

func (g *traits) drawRetries(random *rand.Rand) {
	g.retries = pick(random, 1, 2, 2, 3)
	g.describeCrawler("retries: %d", g.retries)
}

// drawConnections changes the number of connections, but not the limit. The crawler may then want
// far more than the site allows, or less.
func (g *traits) drawConnections(random *rand.Rand) {
	clients := pick(random, 1, 2, 64, 64, 128)
	g.describeCrawler("%d connections in place of %d", clients, g.clients)
	g.shorten(g.pages * clients / g.clients)
	g.clients = clients
}

func (g *traits) drawLength(random *rand.Rand) {
	g.shorten(pick(random, 1, 1, 3, 10, 30))
	g.describeCrawler("a short crawl")
}

func (g *traits) shorten(pages int) {
	g.pages = min(g.pages, max(pages, 1))
	maps.DeleteFunc(g.bad, func(page int, _ bool) bool { return page >= g.pages })
}

func (g *traits) drawSection(random *rand.Rand) {
	if g.key == byNothing {
		return
	}

	every := pick(random, 2, 4, 10)
	g.section = "/search/"
	g.url = func(page int) (string, string) {
		if page%every == 0 {
			return mainHost, fmt.Sprint(g.section, page)
		}
		return mainHost, fmt.Sprint("/product/", page)
	}
	g.describeCrawler("the limit covers a section with one page in %d", every)
}

// drawOtherHosts moves some of the pages to hosts that have a few each.
func (g *traits) drawOtherHosts(random *rand.Rand) {
	share, pagesEach := pick(random, 0.2, 0.5, 0.9), pick(random, 1, 3, 5)
	hosts, responses := map[int]string{}, map[string]*rejection{}
	g.hopeless = map[int]bool{}
	for page := range g.pages {
		if random.Float64() >= share {
			continue
		}

		host := fmt.Sprintf("host-%d.test", len(hosts)/pagesEach)
		if _, drawn := responses[host]; !drawn {
			responses[host] = drawOpenWebHost(random)
		}

		hosts[page] = host
		delete(g.bad, page)
		if responses[host] != nil {
			g.hopeless[page] = true
		}
	}

	g.otherHosts = responses
	onMainHost := g.url
	g.url = func(page int) (string, string) {
		if host, moved := hosts[page]; moved {
			return host, fmt.Sprint("/page/", page)
		}
		return onMainHost(page)
	}
	g.pageFields = func(v *visit) []message.Field {
		// A fifth of the hosts are shops of a platform.
		if strings.HasSuffix(v.host, "1.test") || strings.HasSuffix(v.host, "2.test") {
			return []message.Field{shopifysField}
		}
		return nil
	}
	g.model = func(v *visit) *rejection {
		if v.host == mainHost {
			return g.judge(v)
		}
		return responses[v.host]
	}

	g.describeCrawler("%d pages on %d other hosts, of which %d pages are hopeless", len(hosts), len(responses), len(g.hopeless))
}

// drawOpenWebHost returns the rejection that a host of a broad crawl gives every client, or nil if
// it serves pages. The shares are estimates. Behind a proxy, a missing DNS record looks like a
// refused connection.
func drawOpenWebHost(random *rand.Rand) *rejection {
	return weighted(random, []int{69, 12, 2, 4, 4, 1, 4, 1, 1, 2},
		nil, refused, dropped, status(403), challenge, status(429), status(404), status(500), status(503), badCertificate)
}
