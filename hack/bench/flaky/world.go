package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// world is the site and the proxies of one crawl.
type world struct {
	row
	origin   *site
	siteURL  string
	upstream harness.Upstream
	// web is nil unless the crawl is broad.
	web *openWeb
	// log records the clients and the sites.
	log audit.Log
}

// startWorld serves until ctx ends.
func startWorld(ctx context.Context, r row) (*world, error) {
	w := &world{row: r, origin: newSite(r.site)}
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	origin, siteCA, siteErr := w.serveSite(ctx)
	impostor, _, impostorErr := harness.Serve(ctx, harness.SiteHost, empty, r.site.plain)
	if err := errors.Join(siteErr, impostorErr); err != nil {
		return nil, err
	}

	w.siteURL = origin.String()
	w.upstream = harness.Upstream{Vendor: r.vendor, SOCKS: r.socks}
	options := flakyproxy.Options{Profile: r.profile, Seed: *seed, Site: origin.Host, Impostor: impostor.Host, AccountLimit: r.accountLimit}
	if w.web != nil {
		options.OtherHosts = w.web.connect
	}
	return w, w.upstream.Start(ctx, siteCA, options)
}

// serveSite returns the URL and the CA of the site, or of the server that has all hosts of a broad
// crawl.
func (w *world) serveSite(ctx context.Context) (*url.URL, []byte, error) {
	if w.urlsPerHost == 0 {
		return harness.Serve(ctx, harness.SiteHost, w.log.Site(w.origin, harness.ExitOf), w.site.plain)
	}

	authority, err := harness.NewAuthority()
	if err != nil {
		return nil, nil, err
	}

	w.web = newOpenWeb(w.origin, w.urlsPerHost, authority)
	// The idle timeout is Apache's default. Without it, this process would run out of sockets.
	server := &http.Server{Handler: w.log.Site(w.web, harness.ExitOf), IdleTimeout: 5 * time.Second}
	address, err := harness.Listen(ctx, harness.SiteHost, server, &tls.Config{GetCertificate: w.web.certificate})
	return address, authority.PEM, err
}

// terms returns the audit's terms, which have no limits because no row states any. Proxies count as
// flawless only if they have no faults and the same round trip, because they then delay no request
// more than another.
func (r row) terms() audit.Terms {
	flawless := reliable(r.profile.Entries, r.profile.RoundTripMillis.Median)
	flawless.Rotating = r.profile.Rotating
	return audit.Terms{FlawlessProxies: r.profile == flawless && r.accountLimit == 0, Slack: harness.Slack}
}
