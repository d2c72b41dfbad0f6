package main

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// peer is what the crawl through the gateway is compared with.
type peer string

const (
	noPeer   peer = ""
	loopPeer peer = "loop"
	// directPeer is the same client with the same list and no gateway.
	directPeer peer = "direct"
	// unheldPeer is the same crawl through another gateway, but with a type of response that a
	// gateway does not buffer.
	unheldPeer peer = "unheld"
)

// row is one crawl, and what it must achieve.
type row struct {
	name    string
	profile flakyproxy.Profile
	// accountLimit bounds the open sockets of all proxies together, unless it is 0.
	accountLimit int64
	// vendor declares the endpoint as a vendor with IDs. Otherwise the proxies are ordinary lines
	// of a list.
	vendor, socks, mirror bool
	site                  siteOptions
	pages, clients        int
	// reconnects makes the client open a connection for each page.
	reconnects bool
	// cookie makes the client send the same tracking cookie with each request.
	cookie bool
	// timeout bounds a whole page, and longest bounds the crawl. Each has a default.
	timeout, longest time.Duration
	// timed marks a crawl that has more pages than it can fetch within longest.
	timed bool
	// retries is how often the client repeats a failed request.
	retries int
	// urlsPerHost replaces the site with the hosts of an openWeb, unless it is 0. If scrapy is set,
	// Scrapy crawls them.
	urlsPerHost int
	scrapy      bool
	// notifies uses epx serve, because epx run sends no notifications.
	notifies bool
	// runs repeats the crawl once for each rule, with a new site and a new gateway.
	runs []rule
	// alone marks a row that uses all CPU time. Such rows come last.
	alone    bool
	peer     peer
	measures []measure
	// leastPagesVsPeer is the lower bound for the pages of a timed crawl, divided by the peer's.
	leastPagesVsPeer float64
}

func flakyRows() []row {
	rows := slices.Concat(profileRows(), faultRows(), memoryRows())
	for i := range rows {
		rows[i].name = "flaky_" + rows[i].name
	}
	return rows
}

// profileRow crawls a healthy site. mostLost is a percentage, and mostTime is relative to the retry
// loop.
func profileRow(p flakyproxy.Profile, mostLost, mostTime float64) row {
	return row{
		name: p.Name, profile: p, site: siteOptions{fileEvery: 100}, pages: 1200, clients: 16, longest: 8 * time.Minute, peer: loopPeer,
		measures: []measure{lostPercent(mostLost), timeVsPeer(mostTime), requestsPerPage(1.15), bytesPerPage(1.1), noFindings()},
	}
}

// profileRows begins with the rows that take longest.
func profileRows() []row {
	free := profileRow(flakyproxy.Free(), 1, 0.8)
	free.site.fileEvery = 0
	free.clients = 32 // With 16 clients, the retry loop would take six minutes.

	socks := profileRow(flakyproxy.Shared(), 0.1, 0.8)
	socks.name = "socks5"
	socks.socks = true

	mirror := profileRow(flakyproxy.Shared(), 0.1, 0.8)
	mirror.name = "mirror"
	mirror.mirror = true

	plain := profileRow(flakyproxy.Shared(), 0.1, 0.8)
	plain.name = "http"
	plain.site.plain = true

	// With a cookie, the gateway delays each second try until the time at which the retry loop
	// would give up the first.
	cookie := profileRow(flakyproxy.Shared(), 0.1, 1.3)
	cookie.name = "cookie"
	cookie.cookie = true

	datacenter := profileRow(flakyproxy.Datacenter(), 0.1, 1.25)
	datacenter.clients = 4 // With 16 clients, the CPU would limit the row.

	return []row{
		free, profileRow(flakyproxy.Poor(), 0.1, 1.2), cookie, profileRow(flakyproxy.Shared(), 0.1, 0.8), socks, mirror, plain,
		profileRow(flakyproxy.Residential(), 0.1, 1.2), profileRow(flakyproxy.Continents(), 0.1, 0.8), datacenter,
	}
}

// reliable returns proxies without faults, all at the same distance.
func reliable(entries int, roundTripMillis float64) flakyproxy.Profile {
	return flakyproxy.Profile{Entries: entries, RoundTripMillis: flakyproxy.LogNormal{Median: roundTripMillis}}
}

// faultRows have one fault each.
func faultRows() []row {
	const small = 10_000
	rotating := reliable(1, 200)
	rotating.Rotating = true
	failing := rotating
	failing.Refused = 0.07
	cutting := reliable(4, 200)
	cutting.CutAfter = 300_000
	forging := reliable(20, 200)
	forging.Forging = 0.05

	return []row{
		{
			name: "rotating_ban", profile: rotating, site: siteOptions{size: small, limit: banAfter(20)}, pages: 300, clients: 8, reconnects: true,
			peer: directPeer, measures: []measure{lostPercent(0), timeVsPeer(1.5)},
		},
		{
			name: "rotating_refused", profile: rotating, site: siteOptions{size: small, rule: refuseEveryFifthAddress}, pages: 300, clients: 8,
			reconnects: true, peer: directPeer, measures: []measure{asManyPagesAsPeer(), timeVsPeer(1.5)},
		},
		{
			name: "silent", profile: reliable(4, 200), site: siteOptions{size: small, rule: ignoreRequest(50)}, pages: 1200, clients: 8,
			peer: loopPeer, measures: []measure{lostPercent(0), noFindings()},
		},
		{
			// Two tries overlap at a site only if the site keeps the first one waiting. The long
			// round trip makes them overlap for longer than the auditor's slack.
			name: "silent_cookie", profile: reliable(4, 800), site: siteOptions{size: small, rule: ignoreRequest(50)}, pages: 100, clients: 8,
			cookie: true, measures: []measure{lostPercent(0), noFindings()},
		},
		{
			name: "cut", profile: cutting, site: siteOptions{size: 500_000}, pages: 8, clients: 8,
			peer: directPeer, measures: []measure{trueSummary()},
		},
		{
			name: "rotating_failing", profile: failing, site: siteOptions{size: small, closes: true}, pages: 600, clients: 16,
			peer: loopPeer, measures: []measure{lostPercent(0), noFindings()},
		},
		{
			name: "vendor_failing", profile: failing, vendor: true, site: siteOptions{size: small, closes: true}, pages: 600, clients: 16,
			peer: loopPeer, measures: []measure{lostPercent(0), noFindings()},
		},
		{
			name: "forged", profile: forging, site: siteOptions{size: small}, pages: 200, clients: 8,
			peer: loopPeer, measures: []measure{lostPercent(0), noAdviceToTrust(), noFindings()},
		},
		{
			name: "vendor_limit", profile: rotating, vendor: true, site: siteOptions{size: small, limit: limitPerAddress(10, 10*time.Second)},
			pages: 600, clients: 8, peer: loopPeer, measures: []measure{lostPercent(0), timeVsPeer(1.5)},
		},
		{
			// The retry loop reconnects too, because its idle connections would otherwise use up
			// the account's limit.
			name: "account", profile: reliable(1000, 400), accountLimit: 500, site: siteOptions{size: small}, pages: 3000, clients: 50,
			reconnects: true, peer: loopPeer, measures: []measure{lostPercent(0), noUnhealthyProxies(), noFindings()},
		},
	}
}

func memoryRows() []row {
	// A gateway buffers 64 MiB of bodies for one principal, and the garbage collector doubles that.
	// The remaining 64 MiB allow for the difference between two equal crawls.
	const mostGrowthMiB = 2*64 + 64
	return []row{
		{
			name: "memory", profile: reliable(20, 0), site: siteOptions{size: 1e6, chunked: true, pause: 500 * time.Millisecond},
			pages: 2000, clients: 2000, timeout: 2 * time.Minute, alone: true,
			peer: unheldPeer, measures: []measure{lostPercent(0), peakGrowth(mostGrowthMiB)},
		},
		{
			name: "download", profile: reliable(1, 0), site: siteOptions{size: 1e9, fileEvery: 1}, pages: 1, clients: 1,
			timeout: 2 * time.Minute, alone: true, peer: directPeer, measures: []measure{lostPercent(0), bytesPerPage(1.1), peakMemory(100)},
		},
	}
}
