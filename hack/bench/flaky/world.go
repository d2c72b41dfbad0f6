package main

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

const (
	siteHost, probeHost = "127.85.0.1", "127.85.0.2"
	username, password  = "customer", "secret"
)

// world is the site and the proxies of one crawl.
type world struct {
	row
	origin            *site
	pool              *flakyproxy.Pool
	siteURL, probeURL string
	// authorities has the CAs of the site and of the probe's host, in PEM form.
	authorities []byte
	// web is nil unless the crawl is broad.
	web *openWeb
	// log records the clients and the sites.
	log audit.Log
}

// startWorld serves until ctx ends.
func startWorld(ctx context.Context, r row) (*world, error) {
	w := &world{row: r, origin: &site{siteOptions: r.site, visitors: map[string]*visitor{}}}
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	origin, siteCA, siteErr := w.serveSite(ctx)
	probe, probeCA, probeErr := serve(ctx, probeHost, empty, false)
	impostor, _, impostorErr := serve(ctx, siteHost, empty, r.site.plain)
	err := errors.Join(siteErr, probeErr, impostorErr)
	if err != nil {
		return nil, err
	}
	w.siteURL = origin.String()
	w.probeURL = probe.String()
	w.authorities = slices.Concat(siteCA, probeCA)
	options := flakyproxy.Options{
		Profile: r.profile, Seed: *seed, Site: origin.Host, Probe: probe.Host, Impostor: impostor.Host, AccountLimit: r.accountLimit,
	}
	if w.web != nil {
		options.OtherHosts = w.web.connect
	}
	w.pool, err = flakyproxy.Start(ctx, options)
	return w, err
}

// serveSite returns the URL and the CA of the site, or of the server that has all hosts of a broad crawl.
func (w *world) serveSite(ctx context.Context) (*url.URL, []byte, error) {
	if w.urlsPerHost == 0 {
		return serve(ctx, siteHost, w.log.Site(w.origin, harness.ExitOf), w.site.plain)
	}
	authority, err := harness.NewAuthority()
	if err != nil {
		return nil, nil, err
	}
	w.web = &openWeb{pages: w.origin, urlsPerHost: w.urlsPerHost, authority: authority, costs: map[string]float64{}}
	// The idle timeout is Apache's default. Without it, this process would run out of sockets.
	server := &http.Server{Handler: w.log.Site(w.web, harness.ExitOf), IdleTimeout: 5 * time.Second}
	address, err := listen(ctx, siteHost, server, &tls.Config{GetCertificate: w.web.certificate})
	return address, authority.PEM, err
}

// serve speaks HTTP/1.1 until ctx ends. It returns the server's URL and its new CA.
func serve(ctx context.Context, host string, handler http.Handler, plain bool) (*url.URL, []byte, error) {
	certificate, ca, err := harness.Issue(host)
	if err != nil {
		return nil, nil, err
	}
	var config *tls.Config
	if !plain {
		config = &tls.Config{Certificates: []tls.Certificate{certificate}}
	}
	address, err := listen(ctx, host, &http.Server{Handler: handler}, config)
	return address, ca, err
}

// listen runs the server until ctx ends, with TLS unless config is nil.
func listen(ctx context.Context, host string, server *http.Server, config *tls.Config) (*url.URL, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, err
	}
	address := &url.URL{Scheme: "http", Host: listener.Addr().String()}
	if config != nil {
		address.Scheme = "https"
		// A proxy could take a session ticket for the beginning of a response.
		config.SessionTicketsDisabled = true
		listener = tls.NewListener(listener, config)
	}
	server.ErrorLog = log.New(io.Discard, "", 0)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go server.Serve(listener) //nolint:errcheck // it ends with ctx
	return address, nil
}

// terms has no limits, because no row states any. Proxies at one distance delay no request more than another.
func (r row) terms() audit.Terms {
	flawless := reliable(r.profile.Entries, r.profile.RoundTripMillis.Median)
	flawless.Rotating = r.profile.Rotating
	return audit.Terms{FlawlessProxies: r.profile == flawless && r.accountLimit == 0, Slack: harness.Slack}
}

func (w *world) proxyURL(address string) *url.URL {
	proxy := &url.URL{Scheme: "http", User: url.UserPassword(username, password), Host: address}
	if w.socks {
		proxy.Scheme = "socks5"
	}
	return proxy
}
