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

const siteAddress, probeAddress = "127.85.0.1", "127.85.0.2"

// world is the sites and the proxies of one side of a row.
type world struct {
	row
	upstream harness.Upstream
	// certificate is one of the sites', which all have the same key.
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
	origin, err := harness.Listen(ctx, siteAddress, &http.Server{Handler: w.log.Site(newSite(), w.exitOf)}, config)
	if err != nil {
		return nil, err
	}
	probe, probeCA, err := harness.Serve(ctx, probeAddress, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), false)
	if err != nil {
		return nil, err
	}
	w.upstream = harness.Upstream{Vendor: r.profile.Rotating, ProbeURL: probe.String(), Authorities: slices.Concat(authority, probeCA)}
	w.upstream.Pool, err = flakyproxy.Start(ctx, flakyproxy.Options{
		Profile: r.profile, Seed: *seed, Site: origin.Host, Probe: probe.Host, OtherHosts: refuseUnknownHosts, Observer: &w.log,
	})
	return w, err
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
