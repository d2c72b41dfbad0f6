//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	clients  = 8
	poolSize = 4
	// overtime is how long a crawl goes on after its bound, so that a near miss shows as one.
	overtime = 10 * time.Second
	// settling is the time that the gateway gets to report its last bans, and the pool to act on them.
	settling = 3 * time.Second
)

// crawl is one row, with inspection or through plain tunnels.
type crawl struct {
	*site
	inspect bool
	// route is set by prepare, apart from its site.
	route harness.Route
	// mu guards result and log while the clients run.
	mu     sync.Mutex
	result result
	log    []byte
}

// prepare starts the site and creates the pool.
func (c *crawl) prepare(ctx context.Context, system *epxup.System) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	// Probes get the interval that they have outside a demo.
	args := []string{
		"create", "pool", c.Object, "--provider", c.Object, "--replicas", strconv.Itoa(poolSize),
		"--probe-url", system.Up.Site + "/healthy", "--probe-interval", "30s",
	}
	if c.Rotate {
		args = append(args, "--rotate-after-bans", "1", "--rotate-max-per-hour", "100")
	}
	if _, err := system.Epx(ctx, args...); err != nil {
		return err
	}
	gateway, err := system.URL(ctx, "--pool="+c.Object, c.inspect)
	if err != nil {
		return err
	}
	authority := c.authority
	if c.inspect {
		authority = system.Authority
	}
	password, _ := gateway.User.Password()
	c.route = harness.Route{
		Gateway: gateway.Host, Authorization: harness.ProxyAuthorization(gateway.User.Username(), password), TLS: &tls.Config{RootCAs: trust(authority)},
	}
	return nil
}

// run asks for each page once, and gives up soon after the row's bound.
func (c *crawl) run(ctx context.Context) error {
	paths, err := c.paths()
	if err != nil {
		return err
	}
	crawling, stop := context.WithTimeout(ctx, time.Duration(c.Bounds.Seconds*float64(time.Second))+overtime)
	defer stop()
	outage := make(chan error, 1)
	go func() { outage <- c.runOutage(crawling, ctx) }()
	c.result.statuses = tally{}
	began := time.Now()
	var next atomic.Int64
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			own := &harness.Crawler{Route: c.route}
			defer own.Disconnect()
			for i := int(next.Add(1)) - 1; i < len(paths) && crawling.Err() == nil; i = int(next.Add(1)) - 1 {
				c.fetch(crawling, own, c.host(i), paths[i])
			}
		})
	}
	running.Wait()
	c.result.seconds = time.Since(began).Seconds()
	stop()
	return errors.Join(<-outage, ctx.Err(), os.WriteFile(filepath.Join(c.Logs, "client.log"), c.log, 0o644))
}

func (c *crawl) fetch(ctx context.Context, own *harness.Crawler, host, path string) {
	if own.TLS.ServerName != host {
		own.Disconnect()
		own.Site = net.JoinHostPort(host, "443")
		own.TLS = &tls.Config{RootCAs: own.TLS.RootCAs, ServerName: host}
	}
	began := time.Now()
	resp, err := own.Get(ctx, path)
	took := time.Since(began).Seconds()
	arrived := resp.Code == http.StatusOK && string(resp.Body) == page(path)
	status := resp.Status
	switch {
	case err != nil && ctx.Err() != nil:
		status = "still waiting at the end"
	case err != nil:
		status = describe(err)
	case resp.Code == http.StatusOK && !arrived:
		status = "200 without the page"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if arrived {
		c.result.pages++
	}
	c.result.statuses[status]++
	c.result.slowest = max(c.result.slowest, took)
	c.log = fmt.Appendf(c.log, "%s %.3fs %s%s %q tries=%s result=%s proxy=%s error=%v\n", began.Format("15:04:05.000"), took, host, path, status,
		resp.Header.Get("X-Egress-Tries"), resp.Header.Get("X-Egress-Result"), resp.Header.Get("X-Egress-Proxy"), err)
}

// describe leaves out the addresses and names in an error, so that equal failures are counted together.
func describe(err error) string {
	if refused := regexp.MustCompile(`^CONNECT: status \d+`).FindString(err.Error()); refused != "" {
		return refused
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err.Error()
}

// collect adds what the servers and the pool have seen to the result.
func (c *crawl) collect(ctx context.Context, system *epxup.System) error {
	if !harness.Wait(ctx, settling) {
		return ctx.Err()
	}
	if c.web != nil {
		if err := c.web.Lives(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	c.result.requests, c.result.rejected = countRequests(c.readLog(accessLog))
	c.result.firewalled = firewalled(c.readLog(fail2banLog))
	var err error
	c.result.members, err = system.Members(c.Object)
	return err
}
