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

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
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
}

// startWorld serves until ctx ends.
func startWorld(ctx context.Context, r row) (*world, error) {
	w := &world{row: r, origin: &site{siteOptions: r.site, visitors: map[string]*visitor{}}}
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	origin, siteCA, siteErr := serve(ctx, siteHost, w.origin, r.site.plain)
	probe, probeCA, probeErr := serve(ctx, probeHost, empty, false)
	impostor, _, impostorErr := serve(ctx, siteHost, empty, r.site.plain)
	err := errors.Join(siteErr, probeErr, impostorErr)
	if err != nil {
		return nil, err
	}
	w.siteURL = origin.String()
	w.probeURL = probe.String()
	w.authorities = slices.Concat(siteCA, probeCA)
	w.pool, err = flakyproxy.Start(ctx, flakyproxy.Options{
		Profile: r.profile, Seed: *seed, Site: origin.Host, Probe: probe.Host, Impostor: impostor.Host, AccountLimit: r.accountLimit,
	})
	return w, err
}

// serve speaks HTTP/1.1 until ctx ends. It returns the server's URL and its new CA.
func serve(ctx context.Context, host string, handler http.Handler, plain bool) (*url.URL, []byte, error) {
	certificate, ca, err := harness.Issue(host)
	if err != nil {
		return nil, nil, err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, nil, err
	}
	address := &url.URL{Scheme: "http", Host: listener.Addr().String()}
	if !plain {
		address.Scheme = "https"
		// A proxy could take a session ticket for the beginning of a response.
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true})
	}
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go server.Serve(listener) //nolint:errcheck // it ends with ctx
	return address, ca, nil
}

func (w *world) proxyURL(address string) *url.URL {
	proxy := &url.URL{Scheme: "http", User: url.UserPassword(username, password), Host: address}
	if w.socks {
		proxy.Scheme = "socks5"
	}
	return proxy
}
