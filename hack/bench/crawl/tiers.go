package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const pagesPerSite = 500

// web is the sites of the row "tiers", each on an address of its own.
type web []webSite

type webSite struct {
	*tierSite
	host   netip.Addr
	server *demosite.HTTPS
}

// startWeb serves the sites on the addresses after base.
func startWeb(ctx context.Context, s *harness.Sandbox, log *audit.Log, base netip.Addr) (w web, err error) {
	host := base
	for _, site := range newTierSites() {
		host = host.Next()
		server, err := demosite.ServeHTTPS(ctx, host, log.Site(site, harness.ExitOf))
		if err != nil {
			return nil, err
		}
		s.OnClose(func() error { server.Close(); return nil })
		w = append(w, webSite{site, host, server})
	}
	return w, nil
}

func (w web) certificates() (all []byte) {
	for _, site := range w {
		all = append(all, site.server.Certificate...)
	}
	return all
}

func (w web) counts() (total tierCounts) {
	for _, site := range w {
		site.addTo(&total)
	}
	return total
}

// crawlerBy returns a crawler for s that uses the proxy, the credentials and the root CAs of r.
func (s webSite) crawlerBy(r harness.Route) *crawler {
	r.Site = strings.TrimPrefix(s.server.URL, "https://")
	r.TLS = &tls.Config{RootCAs: r.TLS.RootCAs, ServerName: s.host.String()}
	return newCrawler(r)
}

// fetchPage asks for a path once, and reports whether a whole page has arrived.
func (c *crawler) fetchPage(ctx context.Context, path string) bool {
	status, body := c.ask(ctx, path)
	return status == http.StatusOK && len(body) == pageBytes
}

// fetchAll requests every path once, cycling through the sites, and returns how many pages arrived.
// Each client has a connection to each site.
func (w web) fetchAll(ctx context.Context, r harness.Route) int {
	paths := pathsOfSite(pagesPerSite)
	crawlers := make([][]*crawler, clients)
	for client := range crawlers {
		for _, site := range w {
			own := site.crawlerBy(r)
			defer own.Disconnect()
			crawlers[client] = append(crawlers[client], own)
		}
	}

	return workers.Count(ctx, len(w)*len(paths), clients, func(client, n int) bool { return crawlers[client][n%len(w)].fetchPage(ctx, paths[n/len(w)]) })
}

// leastVendorBytes measures the vendor's bytes for a crawler that knows in advance which sites block
// the pool. It requests each page of those sites once, without a gateway and over one connection per
// site. It uses a vendor of its own, and its requests add to the counts of the sites.
func (w web) leastVendorBytes(ctx context.Context) (int64, error) {
	vendor, err := demovendor.Start(ctx, demovendor.Options{})
	if err != nil {
		return 0, err
	}
	defer vendor.Close()

	direct := harness.Route{
		Gateway: vendor.Address.String(), Authorization: harness.ProxyAuthorization("customer-"+demovendor.Username, demovendor.Password),
		TLS: &tls.Config{RootCAs: harness.Trust(w.certificates())},
		Log: &audit.Log{}, // The auditor's field counts as bytes here too.
	}

	for _, site := range w {
		if !site.blocksPool {
			continue
		}
		own := site.crawlerBy(direct)
		defer own.Disconnect()
		for _, path := range pathsOfSite(pagesPerSite) {
			if path != robotsPath && !own.fetchPage(ctx, path) {
				return 0, fmt.Errorf("the vendor did not deliver %s%s", site.server.URL, path)
			}
		}
	}
	return vendor.Bytes(), nil
}

// createTiers creates the pool and a vendor with a price, and returns the flag of epx url that
// selects both.
func (c *crawl) createTiers(ctx context.Context, s *system) (selector string, err error) {
	selector = "--attr=crawl=" + c.object()
	if _, err := c.createPool(ctx, s, selector); err != nil {
		return "", err
	}
	_, err = c.createVendor(ctx, s, selector, "--price-per-gb=4")
	return selector, err
}

func tiersRow() row {
	fewest := math.MaxInt
	for _, p := range peers() {
		fewest = min(fewest, p.simulate().blocked)
	}

	return row{name: "tiers", exits: 5, vendor: true, tiers: true, measures: []measure{
		pages().atLeast(float64(len(blockPolicies()) * pagesPerSite)),
		blockedInAll().atMost(float64(fewest - 1)),
		blockedPerHardSite().atMost(20),
		vendorPages(),
		easyVendorPages().atMost(0),
		vendorMegabytes(),
		vendorBytesRatio().atMost(1.1),
		replacements().atMost(0),
	}}
}

// reportPeers prints the simulated figures.
func reportPeers() (missed error) {
	for _, p := range peers() {
		o := outcome{web: p.simulate()}
		for _, m := range []measure{blockedInAll(), blockedPerHardSite(), vendorPages(), easyVendorPages()} {
			missed = errors.Join(missed, harness.Unbounded("tiers_"+p.name+"_"+m.name, "simulated: "+m.what).Report(m.of(o)))
		}
	}
	return missed
}

func blockedInAll() measure {
	return measure{name: "blocked", what: "requests that the ten sites blocked", of: func(o outcome) float64 { return float64(o.web.blocked) }}
}

func blockedPerHardSite() measure {
	return measure{name: "blocked_per_site", what: "most blocked requests at one site that blocks the pool", of: func(o outcome) float64 {
		return float64(o.web.mostBlocked)
	}}
}

func vendorPages() measure {
	return measure{name: "vendor_pages", what: "pages that the sites sent to the vendor", of: func(o outcome) float64 { return float64(o.web.vendorPages) }}
}

func easyVendorPages() measure {
	return measure{name: "easy_vendor_pages", what: "pages that went to the vendor from sites that do not block the pool", of: func(o outcome) float64 {
		return float64(o.web.easyVendorPages)
	}}
}

func vendorMegabytes() measure {
	return measure{name: "vendor_mb", what: "megabytes on the vendor's sockets", of: func(o outcome) float64 { return float64(o.vendorBytes) / 1e6 }}
}

func vendorBytesRatio() measure {
	return measure{name: "vendor_bytes_ratio", what: "bytes on the vendor's sockets ÷ the least that get every page", of: func(o outcome) float64 {
		return float64(o.vendorBytes) / float64(o.leastVendorBytes)
	}}
}
