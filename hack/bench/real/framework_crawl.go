//go:build linux

package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// frameworkConcurrency is the number of concurrent requests that docs/guides/scrapy.md recommends.
const frameworkConcurrency = 16

// limitRecovery is longer than the limit of a row with SecondNight needs to refill its burst.
const limitRecovery = 10 * time.Second

var (
	//go:embed framework_scrapy.py
	scrapyScript string
	//go:embed framework_crawlee.mjs
	crawleeScript string

	scrapyPython = flag.String("scrapy-python", "python3", "the Python `program` that has Scrapy")
)

// framework is a crawler that users run today. Its script reads its settings from standard input, and
// prints each page as a response.
type framework struct {
	name, interpreter string
	// file is the name under which the interpreter gets the script.
	file, script string
}

func frameworks() []framework {
	return []framework{
		{"scrapy", *scrapyPython, "spider.py", scrapyScript},
		{"crawlee", "node", "crawler.mjs", crawleeScript},
	}
}

// frameworkCrawl is a framework's crawl of its own copy of a row's site, through its own proxies.
type frameworkCrawl struct {
	*site
	framework framework
	// gateway is epx run with the flags that all rows share. It is empty if the framework crawls alone.
	gateway []string
	// proxies has the URL of each entry of the crawl's list.
	proxies []string
	// mockPool is nil unless the row has mocks.
	mockPool *flakyproxy.Pool
	result   frameworkResult
}

// prepare starts the site and its proxies. probe is the host:port of the health checks.
func (c *frameworkCrawl) prepare(ctx context.Context, proxyProgram, probe string) error {
	if err := c.start(ctx); err != nil {
		return err
	}

	addresses, err := c.startProxies(ctx, proxyProgram, probe)
	for _, address := range addresses {
		c.proxies = append(c.proxies, "http://"+address)
	}
	return err
}

// startProxies returns the addresses of the crawl's list. A framework that crawls alone gets only the
// living mock proxies, as if its user had checked the list first.
func (c *frameworkCrawl) startProxies(ctx context.Context, proxyProgram, probe string) ([]string, error) {
	if c.Mocks == nil {
		return c.startListed(ctx, proxyProgram)
	}

	pool, err := c.startMocks(ctx, probe)
	if err != nil {
		return nil, err
	}
	c.mockPool = pool

	if len(c.gateway) == 0 {
		return pool.Living, nil
	}
	return pool.All, nil
}

// run measures the whole command, so the time includes the start of the framework and of epx.
func (c *frameworkCrawl) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, longestCrawl, errors.New("the crawl has taken too long"))
	defer cancel()
	cmd, err := c.command(ctx)
	if err != nil {
		return err
	}

	began := time.Now()
	output, runErr := cmd.CombinedOutput()
	c.result.seconds = time.Since(began).Seconds()

	arrived := map[string]bool{}
	log := readResponses(bytes.NewReader(output), func(r response) {
		if r.arrived() {
			arrived[r.Path] = true
		}
	})
	if runErr != nil {
		return fmt.Errorf("%s: %w\n%s", c.Object, errors.Join(runErr, context.Cause(ctx)), log)
	}

	c.result.pages = len(arrived)
	_, rejected, _ := countRequests(c.readLog(accessLog))
	c.result.rejected = rejected.total()
	if c.mockPool != nil {
		c.result.tunnels = int(c.mockPool.SiteConnections())
	}
	return errors.Join(c.alive(ctx), os.WriteFile(filepath.Join(c.Logs, "client.log"), log, 0o644))
}

// runAgain returns the result of the job's next run. It first lets the server's limit recover.
func (c *frameworkCrawl) runAgain(ctx context.Context) (frameworkResult, error) {
	select {
	case <-time.After(limitRecovery):
	case <-ctx.Done():
		return frameworkResult{}, ctx.Err()
	}

	first := c.result
	err := c.run(ctx)
	second := c.result
	second.rejected -= first.rejected // The server's log has both runs.
	return second, err
}

func (c *frameworkCrawl) command(ctx context.Context) (*exec.Cmd, error) {
	paths, err := c.paths()
	if err != nil {
		return nil, err
	}
	urls := make([]string, len(paths))
	for i, path := range paths {
		urls[i] = "https://" + c.Host + path
	}

	script := filepath.Join(c.Dir, c.framework.file)
	if err := os.WriteFile(script, []byte(c.framework.script), 0o644); err != nil {
		return nil, err
	}

	args := []string{c.framework.interpreter, script}
	ownProxies := c.proxies
	if len(c.gateway) > 0 {
		flags, err := c.gatewayFlags()
		if err != nil {
			return nil, err
		}
		args = slices.Concat(c.gateway, flags, []string{"--"}, args)
		ownProxies = []string{}
	}

	settings := map[string]any{"urls": urls, "proxies": ownProxies, "concurrency": frameworkConcurrency}
	if c.Mocks != nil && len(c.gateway) == 0 {
		settings["timeout"] = c.Mocks.Timeout.Seconds()
	}
	input, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}

	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = c.Dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.Dir, "TMPDIR=" + c.Dir}
	cmd.Stdin = bytes.NewReader(input)
	cmd.WaitDelay = time.Second
	return cmd, nil
}

// gatewayFlags writes the list and the site's CA, and returns the flags that name them.
func (c *frameworkCrawl) gatewayFlags() ([]string, error) {
	list := filepath.Join(c.Dir, "list.txt")
	authority := filepath.Join(c.Dir, "site-ca.pem")
	err := errors.Join(os.WriteFile(list, []byte(strings.Join(c.proxies, "\n")), 0o600), os.WriteFile(authority, c.authority, 0o644))
	flags := []string{"--proxies", list, "--site-ca-file", authority}
	if c.SecondNight {
		flags = append(flags, "--job", "bench")
	}
	return flags, err
}
