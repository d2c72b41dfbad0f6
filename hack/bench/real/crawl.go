//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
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
	clients = 8
	// overtime is how long a crawl continues after its time bound, so that the result shows how
	// near a miss was.
	overtime = 10 * time.Second
	// unmirroredTime ends a crawl that is expected to get no page. The limit is needed because the
	// gateway retries each of its requests.
	unmirroredTime = 45 * time.Second
	// settleTime is the time that the gateway gets to report its last bans, and that the pool gets
	// to act on them.
	settleTime = 3 * time.Second
)

// variant is how a crawl uses the gateway. It is also the suffix of the names of the crawl's objects.
type variant string

const (
	// measured is the crawl that the bounds apply to. It uses mirror if the row has a client, and
	// otherwise inspect.
	measured variant = ""
	tunnels  variant = "-tunnels"
	// unmirrored uses inspect, for a row that has a client.
	unmirrored variant = "-inspect"
	// second and third repeat the measured crawl, for a row with a median.
	second, third variant = "-second", "-third"
)

// crawl is one variant of a row.
type crawl struct {
	*site
	variant variant
	// baseline is set only for a measured crawl, if the row has one.
	baseline *baseline
	// access is for the crawl, and tunnel for a plain tunnel through the same pool. prepare sets both.
	access, tunnel access
	began          time.Time
	// mu guards result and log while the clients run.
	mu     sync.Mutex
	result result
	log    []byte
}

// prepare starts the sites and creates the exits.
func (c *crawl) prepare(ctx context.Context, system *epxup.System) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	if c.baseline != nil {
		if err := c.baseline.start(ctx); err != nil {
			return err
		}
	}

	selector, err := c.createExits(ctx, system)
	if err != nil {
		return err
	}
	gateway, err := system.URL(ctx, selector, false)
	if err != nil {
		return err
	}

	c.tunnel = access{gateway, c.authority}
	switch {
	case c.variant == tunnels:
		c.access = c.tunnel
	case c.variant == measured && c.Client != "":
		c.access = access{withWord(*gateway, "mirror"), system.Authority}
	default:
		c.access = access{withWord(*gateway, "inspect"), system.Authority}
	}
	return nil
}

// withWord adds a word to the user name.
func withWord(gateway url.URL, word string) *url.URL {
	password, _ := gateway.User.Password()
	gateway.User = url.UserPassword(gateway.User.Username()+","+word, password)
	return &gateway
}

// run asks for each page once, and gives up soon after the row's bound.
func (c *crawl) run(ctx context.Context) error {
	paths, err := c.paths()
	if err != nil {
		return err
	}
	if c.Client != "" {
		if err := c.showHandshake(ctx, c.tunnel); err != nil {
			return fmt.Errorf("%s: %w", c.Object, err)
		}
	}

	limit := timeLimit(c.Bounds.Seconds)
	if c.variant == unmirrored {
		limit = unmirroredTime
	}
	if c.isTimed() {
		limit = c.Window.From + c.Window.For
	}
	crawling, stop := context.WithTimeout(ctx, limit)
	defer stop()

	if c.baseline != nil {
		// The retry loop begins at the same time, so that both run under the same CPU load.
		if err := c.baseline.begin(ctx); err != nil {
			return err
		}
		go c.stopWhenBehind(crawling, stop)
	}

	outage := make(chan error, 1)
	go func() { outage <- c.runOutage(crawling, ctx) }()

	c.result.statuses = tally{}
	c.began = time.Now()
	if c.Client == "" {
		var searching sync.WaitGroup
		searching.Go(func() { c.result.searchRate = c.fetchAll(crawling, c.searchPaths()) })
		c.result.pageRate = c.fetchAll(crawling, paths)
		searching.Wait()
	} else {
		err = c.runClient(crawling, c.access, paths, c.recordResponse)
	}

	c.result.seconds = time.Since(c.began).Seconds()
	stop()
	return errors.Join(err, <-outage, ctx.Err(), os.WriteFile(filepath.Join(c.Logs, "client.log"), c.log, 0o644))
}

// stopWhenBehind ends the crawl soon after it exceeds the bound that follows from the retry loop's
// time.
func (c *crawl) stopWhenBehind(ctx context.Context, stop func()) {
	began := time.Now()
	<-c.baseline.ended
	if harness.Wait(ctx, timeLimit(c.mostSeconds(c.baseline.result()))-time.Since(began)) {
		stop()
	}
}

func timeLimit(bound float64) time.Duration {
	return time.Duration(bound*float64(time.Second)) + overtime
}

// fetchAll requests each path once, and returns how many pages a second have arrived.
func (c *crawl) fetchAll(ctx context.Context, paths []string) float64 {
	began := time.Now()
	var next, arrived atomic.Int64
	var running sync.WaitGroup
	connections := clients
	if c.Every > 0 {
		connections = 1
	}

	for range connections {
		running.Go(func() {
			own := &harness.Crawler{Route: c.access.route(), Cookie: c.Cookie}
			defer own.Disconnect()
			for i := int(next.Add(1)) - 1; i < len(paths) && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				asked := time.Now()
				if c.fetch(ctx, own, c.host(i), paths[i]) {
					arrived.Add(1)
				}
				harness.Wait(ctx, c.Every-time.Since(asked))
			}
		})
	}
	running.Wait()
	return float64(arrived.Load()) / time.Since(began).Seconds()
}

func (c *crawl) fetch(ctx context.Context, own *harness.Crawler, host, path string) (arrived bool) {
	if own.TLS.ServerName != host {
		own.Disconnect()
		own.Site = net.JoinHostPort(host, "443")
		own.TLS = &tls.Config{RootCAs: own.TLS.RootCAs, ServerName: host}
	}

	began := time.Now()
	resp, err := own.Get(ctx, path)
	took := time.Since(began).Seconds()

	arrived = resp.Code == http.StatusOK && string(resp.Body) == page(path)
	status := resp.Status
	switch {
	case err != nil && ctx.Err() != nil:
		status = "still waiting at the end"
	case err != nil:
		status = describe(err)
	case resp.Code == http.StatusOK && !arrived:
		status = "200 without the page"
	}

	c.record(arrived, status, took, fmt.Sprintf("%s %.3fs %s%s %q tries=%s result=%s proxy=%s error=%v", began.Format("15:04:05.000"), took, host, path, status,
		resp.Header.Get("X-Egress-Tries"), resp.Header.Get("X-Egress-Result"), resp.Header.Get("X-Egress-Proxy"), err))
	return arrived
}

func (c *crawl) recordResponse(r response) {
	c.record(r.arrived(), strconv.Itoa(r.Status), r.Seconds, fmt.Sprintf("%.3fs %s %d", r.Seconds, r.Path, r.Status))
}

func (c *crawl) record(arrived bool, status string, seconds float64, line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if arrived {
		c.result.pages++
	}
	if arrived && time.Since(c.began) >= c.Window.From {
		c.result.inWindow++
	}
	c.result.statuses[status]++
	c.result.slowest = max(c.result.slowest, seconds)
	c.log = fmt.Appendln(c.log, line)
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
	if !harness.Wait(ctx, settleTime) {
		return ctx.Err()
	}
	if err := c.alive(ctx); err != nil {
		return err
	}

	c.result.requests, c.result.rejected, c.result.rejectedByExit = countRequests(c.readLog(accessLog))
	c.result.firewalled = firewalled(c.readLog(fail2banLog))
	if c.baseline != nil {
		c.result.loop = c.baseline.result()
	}
	var err error
	c.result.members, err = system.Members(c.Object)
	return err
}
