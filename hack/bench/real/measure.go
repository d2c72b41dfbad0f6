//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// longestRun is the time limit of a run, not counting the build of the programs. longestCrawl
	// is the limit of one crawl, and leaves enough time for the start.
	longestRun   = 15 * time.Minute
	longestCrawl = 7 * time.Minute
	// preparers is how many crawls are prepared at a time.
	preparers = 12
	// spacing is the time between the starts of two crawls. If all began at once, they would have
	// too little CPU time to exceed the servers' limits.
	spacing = 750 * time.Millisecond
	// quietAfter is the time by which most crawls have ended. A row with LoopSpeed begins then,
	// because it has so many handshakes that a busy CPU would limit it.
	quietAfter = 170 * time.Second
)

// measureAll runs inside the namespaces. It stops no process, because they all end with the namespaces.
func measureAll(ctx context.Context, o options, p plan) error {
	rows, err := selectRows(o)
	if err != nil {
		return err
	}

	if len(rows.proxies) > 0 {
		err = measureProxies(ctx, o, p, rows.proxies)
	}
	sites := &siteList{plan: p}
	if len(rows.frameworks) > 0 && ctx.Err() == nil {
		err = errors.Join(err, measureFrameworks(ctx, o, sites, rows.frameworks))
	}
	if len(rows.servers) > 0 && ctx.Err() == nil {
		err = errors.Join(err, measureServers(ctx, o, sites, rows.servers))
	}
	return err
}

func measureServers(ctx context.Context, o options, sites *siteList, rows []row) error {
	ctx, cancel := context.WithTimeoutCause(ctx, longestRun, errors.New("the benchmark has taken too long"))
	defer cancel()
	crawls, err := newCrawls(o, sites, rows)
	if err != nil {
		return err
	}

	system := epxup.New(&harness.Sandbox{Dir: sites.Dir})
	// epx up saves memory with frequent garbage collections. With so many pools, those of its API
	// server would take the crawls' CPU time.
	system.Env = []string{"GOGC=200"}
	defer func() {
		if err := os.CopyFS(filepath.Join(sites.Logs, "epx"), os.DirFS(system.Dir.Logs())); err != nil {
			harness.Note("cannot keep the logs of epx up: %v", err)
		}
	}()

	err = prepareAll(ctx, o, system, crawls)
	if err == nil {
		err = crawlAll(ctx, o, system, crawls)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}

	return report(crawls)
}

// newCrawls creates the crawls of the rows, and makes the sites' host names resolve.
func newCrawls(o options, sites *siteList, rows []row) (crawls []*crawl, err error) {
	for _, r := range rows {
		for _, v := range r.variants(o) {
			c := &crawl{variant: v}
			if c.site, err = sites.add(r, string(v)); err != nil {
				return nil, err
			}
			if v == measured && r.hasBaseline() {
				c.baseline = &baseline{}
				if c.baseline.site, err = sites.add(r, "-loop"); err != nil {
					return nil, err
				}
			}
			crawls = append(crawls, c)
		}
	}
	return crawls, sites.makeResolvable()
}

func (r row) variants(o options) []variant {
	all := []variant{measured}
	if o.tunnels && !r.isTimed() {
		all = append(all, tunnels)
	}
	if r.Median {
		all = append(all, second, third)
	}
	if r.Client != "" {
		all = append(all, unmirrored)
	}
	return all
}

// prepareAll starts epx up, and prepares the crawls.
func prepareAll(ctx context.Context, o options, system *epxup.System, crawls []*crawl) error {
	exits := map[string]netip.Prefix{}
	var authorities []byte
	for _, c := range crawls {
		exits[c.Object] = c.exits
		authorities = append(authorities, c.authority...)
	}
	if err := system.Start(ctx, exits, authorities, fmt.Sprint("--gateway-arg=--access-log=", o.logs != "")); err != nil {
		return err
	}

	harness.Note("starting the servers and pools")
	return harness.Each(ctx, len(crawls), preparers, func(i int) error { return crawls[i].prepare(ctx, system) })
}

// crawlAll runs the rows with real clients last, because a browser's CPU use would disturb the
// timing of the others.
func crawlAll(ctx context.Context, o options, system *epxup.System, crawls []*crawl) error {
	harness.Note("crawling")
	defer watch(ctx, system, o.watch, "status")()

	var first, last []*crawl
	for _, c := range crawls {
		if c.Client == "" {
			first = append(first, c)
		} else {
			last = append(last, c)
		}
	}

	if err := crawlTogether(ctx, o, system, first); err != nil {
		return err
	}
	if err := crawlTogether(ctx, o, system, last); err != nil {
		return err
	}
	return endBaselines(ctx, crawls)
}

// endBaselines stops the retry loops, which have run for as long as any crawl has, and records
// their final results.
func endBaselines(ctx context.Context, crawls []*crawl) error {
	return harness.Each(ctx, len(crawls), len(crawls), func(i int) error {
		c := crawls[i]
		if c.baseline == nil {
			return nil
		}
		err := c.baseline.end(ctx)
		c.result.loop = c.baseline.result()
		return err
	})
}

func crawlTogether(ctx context.Context, o options, system *epxup.System, crawls []*crawl) error {
	longestFirst := slices.Clone(crawls)
	slices.SortStableFunc(longestFirst, func(a, b *crawl) int { return cmp.Compare(b.Bounds.Seconds, a.Bounds.Seconds) })
	return harness.Each(ctx, len(crawls), len(crawls), func(i int) error {
		c := longestFirst[i]
		start := time.Duration(i) * spacing
		if c.LoopSpeed.Least > 0 && slices.ContainsFunc(crawls, func(other *crawl) bool { return other.LoopSpeed.Least == 0 }) {
			start = quietAfter
		}
		if !harness.Wait(ctx, start) {
			return ctx.Err()
		}

		if c.variant != measured {
			return c.run(ctx)
		}

		top := []string{"top", "--site", c.Host}
		if c.Hosts > 1 {
			top = []string{"top"}
		}
		stopWatching := watch(ctx, system, o.watch, top...)
		err := errors.Join(c.run(ctx), c.collect(ctx, system))
		stopWatching()
		if err != nil {
			return err
		}

		c.explain()
		if o.logs == "" {
			return nil
		}
		requests, err := system.Epx(ctx, "requests", "--site", c.Host, "--limit", "1000")
		return errors.Join(err, os.WriteFile(filepath.Join(c.Logs, "epx-requests.txt"), []byte(requests+"\n"), 0o644))
	})
}

// watch prints the output of an epx command at an interval, and once more when stop is called. With
// an interval of 0 it does nothing.
func watch(ctx context.Context, system *epxup.System, interval time.Duration, args ...string) (stop func()) {
	if interval <= 0 {
		return func() {}
	}

	waiting, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for more := true; more; {
			more = harness.Wait(waiting, interval)
			out, err := system.Epx(ctx, args...)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				out = err.Error()
			}
			harness.Note("epx %s%s", strings.Join(args, " "), strings.ReplaceAll("\n"+out, "\n", "\n#   | "))
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}
