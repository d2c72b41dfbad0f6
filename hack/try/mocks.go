package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/freeport"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

const (
	workingProxies = 5
	// These are the shares of connections that are refused, and of pages that are cut off. They are
	// high, so that a short crawl meets both faults.
	refusedShare, cutShare = 0.03, 0.02
)

// mocks is the site and the proxies that lead to it.
type mocks struct {
	site *site
	pool *flakyproxy.Pool
	// dead is the host:port of a listed proxy on which nothing listens.
	dead string
	// authority is the site's self-signed certificate, in PEM form.
	authority []byte
}

// startMocks serves on free loopback ports until ctx ends.
func startMocks(ctx context.Context) (*mocks, error) {
	certificate := selfsigned.New(x509.Certificate{Subject: pkix.Name{CommonName: siteHost}, DNSNames: []string{siteHost}})
	config := certificate.Config()
	// A mock proxy could mistake a session ticket for the beginning of a response.
	config.SessionTicketsDisabled = true
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	m := &mocks{site: newSite(), authority: certificate.PEM}
	server := &http.Server{Handler: m.site, ErrorLog: log.New(io.Discard, "", 0)}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go server.Serve(tls.NewListener(listener, config)) //nolint:errcheck // it ends with ctx

	port, release, err := freeport.Reserve()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, release)
	m.dead = fmt.Sprint("127.0.0.1:", port)

	m.pool, err = flakyproxy.Start(ctx, flakyproxy.Options{
		Entries:         workingProxies,
		RoundTripMillis: flakyproxy.Datacenter().RoundTripMillis,
		Refused:         refusedShare, CutPerMB: cutShare * 1e6 / pageBytes,
		Site: listener.Addr().String(),
		Dial: m.site.dial,
		// Every name leads to the site, so nothing is looked up.
		OtherHosts: func(string) flakyproxy.ConnectFault { return flakyproxy.ConnectFault{} },
	})
	return m, err
}

func (m *mocks) description() string {
	return fmt.Sprintf(`
This runs the real epx against mocks on this machine, and takes about half a minute.
One mock proxy is dead. The other %d refuse %.0f%% of the connections and cut off %.0f%% of the pages.
The mock site %s allows each address %d requests a second. No crawler is told that.
`, workingProxies, 100*refusedShare, 100*cutShare, siteHost, requestsPerSecond)
}

// list returns the lines that a vendor would supply.
func (m *mocks) list() (lines []byte) {
	for _, address := range m.pool.Living {
		lines = fmt.Appendln(lines, proxyURL(address))
	}
	return fmt.Appendln(lines, proxyURL(m.dead))
}

// directClients returns a client for each working proxy.
func (m *mocks) directClients() (clients []*http.Client) {
	for _, address := range m.pool.Living {
		clients = append(clients, newClient(proxyURL(address), m.authority))
	}
	return clients
}

func proxyURL(address string) *url.URL {
	return &url.URL{Scheme: "http", User: url.UserPassword("customer", "secret"), Host: address}
}
