//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// longestProxyRun is long enough even for a gateway that misses every bound.
	longestProxyRun = 4 * time.Minute
	// downTime is how long a proxy is down when it restarts. It is enough for three failed probes.
	downTime = 4 * time.Second
	// steadyTime is how long the crawl runs before a restart, and after the first page that follows it.
	steadyTime = 2 * time.Second
	// Each of the proxyClients clients fetches a page every pageInterval, which leaves CPU time for
	// the other rows.
	proxyClients, pageInterval = 4, 100 * time.Millisecond
)

// proxyCrawl is one row with one scheme of URLs. It has its own proxy and gateway.
type proxyCrawl struct {
	proxyRow
	urlScheme string
	// Address is where the proxy listens. Dir has its files, and Logs its logs.
	Number             int
	Address, Dir, Logs string
	// client sends its requests through gateway.
	gateway *harness.Gateway
	client  *http.Client
	// restarting is the running program that the row restarts.
	restarting *harness.Program

	// mu guards the remaining fields.
	mu       sync.Mutex
	result   proxyResult
	lastPage time.Time
	asked    int
	log      []byte
}

// HasParent is for the templates.
func (c *proxyCrawl) HasParent() bool { return c.parent != nil }

func (c *proxyCrawl) title() string { return c.name + "_" + c.urlScheme }

func measureProxies(ctx context.Context, o options, p plan, rows []proxyRow) error {
	ctx, cancel := context.WithTimeout(ctx, longestProxyRun)
	defer cancel()
	caFile, err := startWeb(p.Dir)
	if err != nil {
		return err
	}

	var crawls []*proxyCrawl
	for _, r := range rows {
		for _, scheme := range []string{"http", "https"} {
			c := &proxyCrawl{proxyRow: r, urlScheme: scheme, Number: len(crawls) + 1}
			c.Address = fmt.Sprint("127.87.1.", c.Number)
			c.Dir = filepath.Join(p.Dir, "proxies", c.title())
			c.Logs = filepath.Join(p.Logs, c.title())
			crawls = append(crawls, c)
		}
	}

	each := func(workers int, do func(*proxyCrawl) error) error {
		return harness.Each(ctx, len(crawls), workers, func(i int) error {
			if err := do(crawls[i]); err != nil {
				return fmt.Errorf("%s: %w", crawls[i].title(), err)
			}
			return nil
		})
	}

	harness.Note("starting the real proxies")
	epx := harness.Epx(cmp.Or(o.epx, filepath.Join(p.Dir, "epx")))
	if err := each(preparers, func(c *proxyCrawl) error { return c.prepare(ctx, epx, caFile) }); err != nil {
		return err
	}

	harness.Note("crawling through them")
	if err := each(len(crawls), func(c *proxyCrawl) error { return c.crawl(ctx) }); err != nil {
		return err
	}

	return reportProxies(crawls)
}

func (c *proxyCrawl) prepare(ctx context.Context, epx harness.Epx, caFile string) (err error) {
	// Squid and Apache write there as other users.
	if err := errors.Join(os.MkdirAll(c.Logs, 0o755), os.MkdirAll(c.Dir, 0o755), os.Chmod(c.Dir, 0o777|os.ModeSticky)); err != nil {
		return err
	}

	setup := exec.CommandContext(ctx, "/bin/sh", "-c", c.setup)
	setup.Dir = c.Dir
	if out, err := setup.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", c.setup, err, out)
	}

	var parent *harness.Program
	if c.parent != nil {
		if parent, err = c.start(ctx, *c.parent, parentPort); err != nil {
			return err
		}
	}
	if c.restarting, err = c.start(ctx, c.proxy, proxyPort); err != nil {
		return err
	}
	if c.restartsParent {
		c.restarting = parent
	}

	proxy := c.scheme + "://" + net.JoinHostPort(c.Address, proxyPort)
	c.gateway, err = epx.Start(ctx, &harness.Sandbox{Dir: c.Dir}, "--inspect", "--proxy", proxy, "--probe-url", "https://"+probeHost+"/", "--site-ca-file", caFile)
	if err != nil {
		return err
	}
	c.client = &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(c.gateway.URL), TLSClientConfig: &tls.Config{RootCAs: harness.Trust(c.gateway.Authority)}}}
	return nil
}

// start blocks until v listens at port.
func (c *proxyCrawl) start(ctx context.Context, v server, port string) (*harness.Program, error) {
	program, err := v.launchIn(ctx, c.Dir, c.Logs, c)
	if err != nil {
		return nil, err
	}
	if err := awaitListener(ctx, program, net.JoinHostPort(c.Address, port)); err != nil {
		output, _ := os.ReadFile(filepath.Join(c.Logs, v.output)) // It only adds to the error.
		return nil, fmt.Errorf("%w\n%s", err, output)
	}
	return program, nil
}

// crawl requests dead links while the gateway knows nothing about its proxy, and again after one
// page. It then restarts the proxy during a crawl.
func (c *proxyCrawl) crawl(ctx context.Context) (err error) {
	c.fetchDeadLinks(ctx, firstDeadHost, "unknown-first.test")
	c.fetchPage(ctx)
	c.fetchDeadLinks(ctx, laterDeadHost, "unknown-later.test")

	if err := c.crawlThroughRestart(ctx); err != nil {
		return err
	}

	c.result.summary, err = c.gateway.Stop()
	c.log = append(c.log, c.result.summary...)
	return errors.Join(err, os.WriteFile(filepath.Join(c.Logs, "client.log"), c.log, 0o644))
}

func (c *proxyCrawl) fetchDeadLinks(ctx context.Context, dead, unknown string) {
	fetch := func(host string, slowest *float64) {
		began := time.Now()
		c.get(ctx, host, "/")
		*slowest = max(*slowest, time.Since(began).Seconds())
	}

	var both sync.WaitGroup
	both.Go(func() { fetch(dead, &c.result.deadHost) })
	both.Go(func() { fetch(unknown, &c.result.unknownName) })
	both.Wait()
}

func (c *proxyCrawl) crawlThroughRestart(ctx context.Context) error {
	c.lastPage = time.Now()
	c.result.longestGap = 0

	var clients sync.WaitGroup
	defer clients.Wait()
	crawling, stop := context.WithCancel(ctx)
	defer stop()
	for range proxyClients {
		clients.Go(func() {
			for harness.Wait(crawling, pageInterval) {
				c.fetchPage(ctx)
			}
		})
	}

	harness.Wait(ctx, steadyTime)
	if err := c.restart(ctx); err != nil {
		return err
	}

	for back := time.Now(); !c.hasPageSince(back); {
		if !harness.Wait(ctx, pageInterval) {
			return errors.New("no page has arrived since the restart")
		}
	}
	harness.Wait(ctx, steadyTime)
	return nil
}

func (c *proxyCrawl) restart(ctx context.Context) error {
	v, port := c.proxy, proxyPort
	if c.restartsParent {
		v, port = *c.parent, parentPort
	}

	began := time.Now()
	_ = c.restarting.Stop() // Some programs report the signal as their exit status.
	harness.Wait(ctx, downTime)
	_, err := c.start(ctx, v, port)
	c.result.restart = time.Since(began).Seconds()
	return err
}

func (c *proxyCrawl) hasPageSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastPage.After(t)
}

func (c *proxyCrawl) fetchPage(ctx context.Context) {
	c.mu.Lock()
	c.asked++
	path := fmt.Sprint("/page/", c.asked)
	c.mu.Unlock()

	body := c.get(ctx, liveHost, path)

	c.mu.Lock()
	defer c.mu.Unlock()
	if body != page(path) {
		c.result.lost++
		return
	}
	c.result.pages++
	c.result.longestGap = max(c.result.longestGap, time.Since(c.lastPage).Seconds())
	c.lastPage = time.Now()
}

// get logs a request, and returns as much of its body as has arrived.
func (c *proxyCrawl) get(ctx context.Context, host, path string) string {
	began := time.Now()
	status, body, err := c.exchange(ctx, c.urlScheme+"://"+host+path)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = fmt.Appendf(c.log, "%s %.3fs %s%s %s error=%v\n", began.Format("15:04:05.000"), time.Since(began).Seconds(), host, path, status, err)
	return string(body)
}

func (c *proxyCrawl) exchange(ctx context.Context, address string) (status string, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", nil, err
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return "", nil, err
	}
	body, err = io.ReadAll(resp.Body)
	return fmt.Sprintf("%q tries=%s", resp.Status, resp.Header.Get("X-Egress-Tries")), body, errors.Join(err, resp.Body.Close())
}
