package main

import (
	"context"
	"crypto/x509"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// world is the sites and the proxies of one side of a row.
type world struct {
	row
	upstream harness.Upstream
	// certificate is the certificate of one site. All sites have the same key.
	certificate *x509.Certificate
	log         audit.Log
}

// startWorld serves until ctx ends.
func startWorld(ctx context.Context, r row) (*world, error) {
	w := &world{row: r}
	config, authority, err := harness.ServerConfig(hosts...)
	if err != nil {
		return nil, err
	}
	if w.certificate, err = x509.ParseCertificate(config.Certificates[0].Certificate[0]); err != nil {
		return nil, err
	}

	origin, err := harness.Listen(ctx, harness.SiteHost, &http.Server{Handler: w.log.Site(newSite(), w.exitOf)}, config)
	if err != nil {
		return nil, err
	}

	w.upstream.Vendor = r.profile.Rotating
	return w, w.upstream.Start(ctx, authority, flakyproxy.Options{Profile: r.profile, Seed: *seed, Site: origin.Host, OtherHosts: refuseUnknownHosts, Observer: &w.log})
}

func (w *world) exitOf(req *http.Request) string {
	return w.upstream.Pool.ExitName(harness.ExitOf(req))
}

func refuseUnknownHosts(destination string) flakyproxy.ConnectFault {
	if slices.Contains(hosts, strings.TrimSuffix(destination, ":443")) {
		return flakyproxy.ConnectFault{}
	}
	return flakyproxy.ConnectFault{Refused: true, Status: http.StatusForbidden}
}

func (w *world) terms() audit.Terms {
	terms := audit.Terms{Slack: harness.Slack}
	if w.upstream.Vendor {
		terms.IDLifetime = 10 * time.Minute // This is the default of epx create vendor.
	}
	return terms
}
