package main

import (
	"math/rand/v2"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// patientTimeout is Scrapy's default timeout, which is longer than the gateway keeps trying a request.
const patientTimeout = 180 * time.Second

// crawlerRows returns the rows for crawlers that are unlike the usual one, which visits one site
// and has a long timeout.
func crawlerRows() []row {
	const small, plenty = 10_000, 30_000
	// The proxies give up on a host that has not responded after 30 seconds.
	distant := flakyproxy.Profile{Entries: 20, RoundTripMillis: flakyproxy.LogNormal{Median: 250, Sigma: 0.3}, Silence: 30 * time.Second}
	// With shorter round trips, two copies of Scrapy with 100 connections each would be limited by
	// the CPU.
	slow := distant
	slow.RoundTripMillis.Median = 1200
	near := distant
	near.RoundTripMillis.Median = 20

	random := rand.New(rand.NewPCG(*seed, 0))
	bans := make([]rule, 40)
	for i := range bans {
		bans[i] = banAllBut(random.Perm(10)[:2])
	}

	return []row{
		{
			// The crawl ends just before the sixth period, whose pages the retry loop would get at
			// once.
			name: "short_timeout", profile: reliable(10, 200), site: siteOptions{size: small, limit: limitPerAddress(90, 30*time.Second), allAsOne: true},
			pages: plenty, clients: 64, timeout: 10 * time.Second, retries: 2, timed: true, longest: 149 * time.Second,
			peer: loopPeer, leastPagesVsPeer: 0.8,
		},
		{
			name: "broad", profile: distant, site: siteOptions{size: small}, urlsPerHost: 3, notifies: true,
			pages: plenty, clients: 32, timeout: patientTimeout, timed: true, longest: 2 * time.Minute,
			peer: directPeer, leastPagesVsPeer: 0.9, measures: []measure{hopelessMeanCost(5), hopelessCost(), ownResponses(), noNotifications()},
		},
		{
			name: "broad_scrapy", profile: slow, site: siteOptions{size: small}, urlsPerHost: 3, scrapy: true,
			pages: plenty, timed: true, longest: 90 * time.Second,
			peer: directPeer, leastPagesVsPeer: 0.9, measures: []measure{hopelessMeanCost(5), hopelessCost(), spareCPU()},
		},
		{
			name: "one_page", profile: reliable(10, 100), site: siteOptions{size: small}, runs: bans, pages: 1, clients: 1,
			measures: []measure{lostPercent(0)},
		},
		{
			// The connections and the timeout are img2dataset's defaults. Of 100 hosts, 31 have no
			// page. The shops are always at their limit, so each host that sends 429 looks like one.
			name: "broad_memory", profile: near, site: siteOptions{size: small}, urlsPerHost: 1,
			pages: 20_000, clients: 256, timeout: 10 * time.Second, longest: 5 * time.Minute, alone: true,
			measures: []measure{peakMemory(256), allAsked(), lostPercent(32), hopelessMeanCost(6.5), hopelessCost()},
		},
	}
}
