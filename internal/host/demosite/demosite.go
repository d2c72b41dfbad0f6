// Package demosite is what epx up --demo crawls: a site that shows and bans addresses, a vendor
// with three proxies, and a rotating vendor.
package demosite

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
)

const (
	// ListPath serves the vendor's list.
	ListPath = "/vendor.txt"

	// httpsAddress is not 127.0.0.1, which epx run tells clients to reach directly because the API
	// is there.
	httpsAddress    = "127.0.81.200"
	rotatingAddress = "127.0.81.110"
	// The vendor's proxies reach only loopback addresses, as their clients can, so their
	// credentials protect nothing.
	username, password = "customer", "demo-password"
)

var vendorAddresses = []string{"127.0.81.100", "127.0.81.101", "127.0.81.102"}

// Site serves on one port of 127.0.0.1, and the vendors on that port of their own addresses.
type Site struct {
	Port int
	// HTTPS serves the same pages on another address. Its port differs at each start.
	HTTPS *HTTPS
	// Rotating is the vendor with one endpoint and many exits.
	Rotating *demovendor.Vendor

	closers []func()
}

// Start serves on port, or on a free one if port is 0.
func Start(ctx context.Context, port int) (s *Site, err error) {
	for range 100 {
		if s = (&Site{Port: port}); port == 0 {
			// The port must be free again at the next start, so it is below those that outgoing
			// connections get.
			s.Port = 20000 + rand.IntN(10000) //nolint:gosec // not a secret
		}

		if err = s.start(ctx); err == nil {
			return s, nil
		}
		if s.Close(); port != 0 {
			break
		}
	}
	return nil, err
}

func (s *Site) start(ctx context.Context) error {
	listen := func(host string) (net.Listener, error) {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.address(host))
		if err == nil {
			s.closers = append(s.closers, func() { _ = l.Close() })
		}
		return l, err
	}
	l, err := listen("127.0.0.1")
	if err != nil {
		return err
	}
	pages := NewPages()
	pages.HandleFunc("GET "+ListPath, s.listProxies)
	site := &http.Server{Handler: pages, ReadHeaderTimeout: 5 * time.Second}
	go site.Serve(l) //nolint:errcheck // it ends with Close
	s.closers = append(s.closers, func() { _ = site.Close() })
	if s.HTTPS, err = ServeHTTPS(ctx, netip.MustParseAddr(httpsAddress), pages); err != nil {
		return err
	}
	s.closers = append(s.closers, s.HTTPS.Close)
	if s.Rotating, err = demovendor.Start(ctx, demovendor.Options{Listen: s.address(rotatingAddress)}); err != nil {
		return err
	}
	s.closers = append(s.closers, s.Rotating.Close)

	for _, exit := range vendorAddresses {
		l, err := listen(exit)
		if err != nil {
			return err
		}

		sites := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		dial := forwardproxy.NewDialer(forwardproxy.DestinationPolicy{Allow: sites},
			netip.MustParseAddr(exit), 5*time.Second)
		proxy, err := forwardproxy.New(forwardproxy.Config{
			Dial:      dial,
			Authorize: forwardproxy.StaticCredentials(username, password),
		})
		if err != nil {
			return err
		}

		go proxy.Serve(l) //nolint:errcheck // it ends with Close
		s.closers = append(s.closers, func() {
			now, cancel := context.WithCancel(ctx)
			cancel()
			_ = proxy.Shutdown(now)
		})
	}
	return nil
}

// Close ends all connections.
func (s *Site) Close() {
	for _, c := range s.closers {
		c()
	}
}

func (s *Site) address(host string) string { return net.JoinHostPort(host, strconv.Itoa(s.Port)) }

func (s *Site) listProxies(w http.ResponseWriter, _ *http.Request) {
	for _, host := range vendorAddresses {
		fmt.Fprintf(w, "%s:%s:%s\n", s.address(host), username, password)
	}
}
