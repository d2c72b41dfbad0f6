package main

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
)

// row is one way in which a site blocks, and what a crawl of it must achieve.
type row struct {
	name string
	// section is the part of the demo's site that is crawled.
	section string
	// site has the fields of a Site's spec apart from its hosts, in YAML. Without it, there is no Site.
	site string
	// perExit is the minimum time between two requests of an exit, as stated in the field site, or 0.
	perExit time.Duration
	// exits is the size of the pool, or 0 for none. vendor adds a rotating vendor.
	exits  int
	vendor bool
	// tiers gives the vendor a price, and crawls ten sites instead of the demo's site.
	tiers bool
	// pages is how many pages the crawl requests. If afterBlock is set instead, the crawl continues
	// for that long after the site's first block.
	pages      int
	afterBlock time.Duration
	// rate is the pages a second that the Site states or the site allows. A row with a rate runs
	// after the others, because they would take CPU time from it.
	rate float64
	// twoGateways spreads the clients over two gateways.
	twoGateways bool
	measures    []measure
}

func rows() []row {
	everyPage := []measure{pages().atLeast(1000), blockedPerBan().atMost(9), replacements()}
	learned := []measure{pages().atLeast(1000), limitedPercent().atMost(10), ratePercent().atLeast(70), replacements().atMost(0)}

	return []row{
		{name: "ban", section: demosite.Shop, exits: 5, pages: 1000, measures: everyPage},
		{
			name: "captcha", section: demosite.Catalog, exits: 5, pages: 1000, measures: everyPage,
			site: `rules: [{match: {status: [200], bodyContains: 'id="captcha"'}, result: banned}]`,
		},
		{
			name: "forbidden", section: demosite.Archive, exits: 5, pages: 1000,
			measures: []measure{pages().atLeast(900), cooldowns().atMost(0), replacements().atMost(0), requests()},
		},
		{
			name: "closed", section: demosite.Outlet, exits: 5, afterBlock: 75 * time.Second,
			measures: []measure{pages(), replacements().atMost(6), requests()},
		},
		{
			name: "stated", section: demosite.Search, exits: 8, pages: 1000, rate: 8 * 4.5, twoGateways: true,
			site: `rateLimit: {perExit: 9/2s}`, perExit: 2 * time.Second / 9,
			measures: []measure{pages().atLeast(1000), limitedPercent().atMost(1), ratePercent().atLeast(85), replacements().atMost(0)},
		},
		{name: "learned", section: demosite.Search, exits: 8, pages: 1000, rate: 8 * demosite.SearchRate, measures: learned},
		{name: "total", section: demosite.Feed, exits: 8, pages: 1000, rate: demosite.FeedRate, measures: learned},
		{name: "vendor", section: demosite.Market, vendor: true, pages: 1000, measures: []measure{pages().atLeast(990), connectionsPerPage().atMost(0.2), requests()}},
		tiersRow(),
	}
}

// outcome is what the crawler, the site and the system have seen of one crawl.
type outcome struct {
	pages                   int
	site                    demosite.Counts
	cooldowns, replacements int
	// connections are those that the vendor has accepted.
	connections int
	// ofRate is the pages a second divided by the row's rate.
	ofRate float64
	// web and the bytes on the vendor's sockets are for a row with tiers.
	web                           tierCounts
	vendorBytes, leastVendorBytes int64
}

// measure is one figure of a row.
type measure struct {
	name, what string
	of         func(outcome) float64
	// bound is nil for a figure that is only printed.
	bound func(name string, limit float64, what string) harness.Figure
	limit float64
}

func (m measure) atLeast(limit float64) measure {
	m.bound, m.limit = harness.AtLeast, limit
	return m
}

func (m measure) atMost(limit float64) measure {
	m.bound, m.limit = harness.AtMost, limit
	return m
}

func pages() measure {
	return measure{name: "pages", what: "pages that the crawler got", of: func(o outcome) float64 { return float64(o.pages) }}
}

func requests() measure {
	return measure{name: "requests", what: "requests that reached the site", of: func(o outcome) float64 { return float64(o.site.Requests) }}
}

func blockedPerBan() measure {
	return measure{name: "blocked_per_ban", what: "requests that the site blocked ÷ addresses that it banned", of: func(o outcome) float64 {
		return float64(o.site.Blocked) / float64(o.site.BlockedAddresses)
	}}
}

func connectionsPerPage() measure {
	return measure{name: "connections_per_page", what: "connections that the vendor accepted ÷ pages that the crawler got", of: func(o outcome) float64 {
		return float64(o.connections) / float64(o.pages)
	}}
}

func limitedPercent() measure {
	return measure{name: "limited_percent", what: "share of the requests that the site answered with 429", of: func(o outcome) float64 {
		return 100 * float64(o.site.Blocked) / float64(o.site.Requests)
	}}
}

func ratePercent() measure {
	return measure{name: "rate_percent", what: "pages a second over the whole crawl ÷ the stated or allowed rate", of: func(o outcome) float64 {
		return 100 * o.ofRate
	}}
}

func cooldowns() measure {
	return measure{name: "cooldowns", what: "cooldowns for the site at the end", of: func(o outcome) float64 { return float64(o.cooldowns) }}
}

func replacements() measure {
	return measure{name: "replacements", what: "members that the pool created beyond its size", of: func(o outcome) float64 {
		return float64(o.replacements)
	}}
}
