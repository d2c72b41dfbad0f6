package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const (
	clients = 8
	// pause is how long each client waits between two requests in a crawl without a fixed number of
	// pages, so that it leaves CPU time for the other crawls.
	pause = 50 * time.Millisecond
	// settleTime is the time that the gateway gets to report its last bans, and that the pool gets
	// to act on them.
	settleTime = 3 * time.Second
)

// crawl is one row in one mode.
type crawl struct {
	row
	inspect bool
	// host is the address of its site, and addresses are those of its exits.
	host      netip.Addr
	addresses netip.Prefix
	served    *demosite.Pages
	server    *demosite.HTTPS
	// rotating is nil unless the row has a vendor. Each crawl has its own vendor, which therefore
	// counts only this crawl's connections.
	rotating *demovendor.Vendor
	// web is nil unless the row has tiers.
	web web
	// log records the clients and the sites.
	log audit.Log
	// route and user are set by prepare. user is the user name of the default principal, with the
	// options of the crawl.
	route harness.Route
	user  string
}

// newCrawls starts a site, and a vendor if needed, for each row and each value of inspect.
func newCrawls(ctx context.Context, s *harness.Sandbox, rows []row, modes ...bool) (crawls []*crawl, err error) {
	for _, r := range rows {
		for _, inspect := range modes {
			n := byte(len(crawls) + 1)
			c := &crawl{
				row: r, inspect: inspect, served: demosite.NewPages(),
				host: netip.AddrFrom4([4]byte{127, 84, 0, n}), addresses: netip.PrefixFrom(netip.AddrFrom4([4]byte{127, 84, n, 0}), 25),
			}
			if c.server, err = demosite.ServeHTTPS(ctx, c.host, c.log.Site(c.served, harness.ExitOf, demosite.Captcha)); err != nil {
				return nil, err
			}
			s.OnClose(func() error { c.server.Close(); return nil })

			if r.vendor {
				if c.rotating, err = demovendor.Start(ctx, demovendor.Options{}); err != nil {
					return nil, err
				}
				s.OnClose(func() error { c.rotating.Close(); return nil })
			}
			if r.tiers {
				if c.web, err = startWeb(ctx, s, &c.log, netip.AddrFrom4([4]byte{127, 84, n, 200})); err != nil {
					return nil, err
				}
			}

			crawls = append(crawls, c)
		}
	}
	return crawls, nil
}

func (c *crawl) name() string {
	if c.inspect {
		return c.row.name + "_inspected"
	}
	return c.row.name + "_tunnels"
}

// object is the name of the crawl's provider, Site and pool.
func (c *crawl) object() string { return strings.ReplaceAll(c.name(), "_", "-") }

// certificates returns the certificates of the crawl's sites, in PEM form.
func (c *crawl) certificates() []byte { return append(c.web.certificates(), c.server.Certificate...) }

// prepare creates the Site and the exits, and finds the route to the site.
func (c *crawl) prepare(ctx context.Context, s *system) error {
	if c.site != "" {
		const manifest = "{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: %s}, spec: {hosts: [%s], %s}}"
		if err := s.apply(ctx, c.object(), fmt.Sprintf(manifest, c.object(), c.host, c.site)); err != nil {
			return err
		}
	}

	selector, err := c.createExits(ctx, s)
	if err != nil {
		return err
	}
	gateway, err := s.URL(ctx, selector, c.inspect)
	if err != nil {
		return err
	}

	roots := harness.Trust(c.certificates())
	if c.inspect {
		roots = harness.Trust(s.Authority)
	}
	c.user = gateway.User.Username()
	password, _ := gateway.User.Password()
	c.route = harness.Route{
		Gateway: gateway.Host, Authorization: harness.ProxyAuthorization(c.user, password),
		Site: strings.TrimPrefix(c.server.URL, "https://"), TLS: &tls.Config{RootCAs: roots, ServerName: c.host.String()}, Log: &c.log,
	}
	return nil
}

// createExits creates the crawl's exits, and returns the flag of epx url that selects them.
func (c *crawl) createExits(ctx context.Context, s *system) (selector string, err error) {
	switch {
	case c.tiers:
		return c.createTiers(ctx, s)
	case c.vendor:
		return c.createVendor(ctx, s)
	}
	return c.createPool(ctx, s)
}

// createPool returns the flag of epx url that selects the pool.
func (c *crawl) createPool(ctx context.Context, s *system, flags ...string) (selector string, err error) {
	args := []string{
		"create", "pool", c.object(), "--provider", c.object(), "--replicas", strconv.Itoa(c.exits), "--rotate-after-bans", "1", "--rotate-max-per-hour", "100",
	}
	_, err = s.Epx(ctx, append(args, flags...)...)
	return "--pool=" + c.object(), err
}

// createVendor returns the flag of epx url that selects the vendor.
func (c *crawl) createVendor(ctx context.Context, s *system, flags ...string) (selector string, err error) {
	name := c.object() + "-vendor" // A pool of the same name would need the same Secret.
	credentials := s.Sandbox.File(name + ".txt")
	if err := os.WriteFile(credentials, []byte(demovendor.Username+":"+demovendor.Password), 0o600); err != nil {
		return "", err
	}

	// Probes count as connections, so they get the interval that they have outside a demo.
	args := []string{
		"create", "vendor", name, "--preset", demovendor.Preset, "--endpoint", c.rotating.Address.String(),
		"--credentials-file", credentials, "--probe-url", s.Up.Site + "/healthy", "--probe-interval", "5m",
	}
	_, err = s.Epx(ctx, append(args, flags...)...)
	return "--attr=source=" + name, err
}

func (c *crawl) run(ctx context.Context, s *system) (o outcome, err error) {
	began := time.Now()
	o.pages = c.fetchAll(ctx, s)
	took := time.Since(began).Seconds()
	o.ofRate = float64(o.pages) / took / c.rate
	harness.Note("%s got %d pages in %.1f s", c.name(), o.pages, took)

	if !harness.Wait(ctx, settleTime) {
		return o, ctx.Err()
	}

	if c.vendor {
		o.connections = c.rotating.Connections()
	}
	if c.tiers {
		o.web = c.web.counts()
		o.vendorBytes = c.rotating.Bytes()
		c.log.Close() // The following requests pass no gateway.
		if o.leastVendorBytes, err = c.web.leastVendorBytes(ctx); err != nil {
			return o, err
		}
	} else {
		o.site = c.served.Counts(c.section)
	}

	if o.cooldowns, err = s.cooldowns(ctx, c.host.String()); err != nil {
		return o, err
	}
	created, err := s.createdIn(c.object())
	o.replacements = created - c.exits
	return o, err
}

// fetchAll asks for each page once, and returns how many arrived.
func (c *crawl) fetchAll(ctx context.Context, s *system) int {
	if c.tiers {
		return c.web.fetchAll(ctx, c.route)
	}

	crawlers := make([]*crawler, clients)
	for i := range crawlers {
		crawlers[i] = newCrawler(c.route)
		if c.twoGateways && i%2 == 1 {
			crawlers[i].Gateway = s.second.address
		}
		defer crawlers[i].Disconnect()
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	fetch := func(client, page int) bool { return crawlers[client].fetch(ctx, fmt.Sprint(c.section, page+1)) }
	if c.afterBlock == 0 {
		return workers.Count(ctx, c.pages, clients, fetch)
	}

	go func() {
		c.awaitBlock(ctx)
		harness.Wait(ctx, c.afterBlock)
		stop()
	}()
	return workers.Count(ctx, math.MaxInt, clients, func(client, page int) bool { return harness.Wait(ctx, pause) && fetch(client, page) })
}

func (c *crawl) awaitBlock(ctx context.Context) {
	for c.served.Counts(c.section).Blocked == 0 {
		if !harness.Wait(ctx, 10*time.Millisecond) {
			return
		}
	}
}
