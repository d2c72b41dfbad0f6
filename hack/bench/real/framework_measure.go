//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// probeAddress serves the health checks, which would otherwise count against the sites' limits.
const probeAddress = "127.87.0.3"

// frameworkPair has a framework's two crawls of one row, which run at the same time.
type frameworkPair struct{ alone, behind *frameworkCrawl }

// measureFrameworks lets each framework crawl each row alone and behind epx run. The frameworks run
// side by side.
func measureFrameworks(ctx context.Context, o options, sites *siteList, rows []row) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	probe, err := harness.Listen(ctx, probeAddress, &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}, nil)
	if err != nil {
		return err
	}

	gateway := []string{cmp.Or(o.epx, filepath.Join(sites.Dir, "epx")), "run", "--inspect", "--probe-url", probe.String()}
	all := frameworks()
	pairs := make([][]frameworkPair, len(all))
	var crawls []*frameworkCrawl
	for i, f := range all {
		for _, r := range rows {
			pair, err := newFrameworkPair(sites, f, r, gateway)
			if err != nil {
				return err
			}
			pairs[i] = append(pairs[i], pair)
			crawls = append(crawls, pair.alone, pair.behind)
		}
	}
	if err := sites.makeResolvable(); err != nil {
		return err
	}

	harness.Note("starting the servers and proxies for Scrapy and Crawlee")
	proxyProgram := filepath.Join(sites.Dir, "egress-proxy")
	prepare := func(i int) error { return crawls[i].prepare(ctx, proxyProgram, probe.Host) }
	if err := harness.Each(ctx, len(crawls), preparers, prepare); err != nil {
		return err
	}

	harness.Note("crawling with them")
	results := make([][]comparison, len(all))
	problems := make([]error, len(all))
	var running sync.WaitGroup
	for i := range all {
		running.Go(func() { results[i], problems[i] = compareInTurn(ctx, pairs[i]) })
	}
	running.Wait()

	for i, f := range all {
		if len(results[i]) > 0 {
			problems[i] = errors.Join(problems[i], reportFramework(f.name, results[i]))
		}
	}
	return errors.Join(problems...)
}

func newFrameworkPair(sites *siteList, f framework, r row, gateway []string) (frameworkPair, error) {
	aloneSite, aloneErr := sites.add(r, "-"+f.name)
	behindSite, behindErr := sites.add(r, "-"+f.name+"-epx")
	return frameworkPair{
		alone:  &frameworkCrawl{site: aloneSite, framework: f},
		behind: &frameworkCrawl{site: behindSite, framework: f, gateway: gateway},
	}, errors.Join(aloneErr, behindErr)
}

func (c *comparison) addSecondNight(ctx context.Context, crawl *frameworkCrawl) (err error) {
	if c.secondNight, err = crawl.runAgain(ctx); err != nil {
		return err
	}
	return boundsError(c.name, outOfBounds(c.secondNightFigures()))
}

// compareInTurn runs one row at a time. Crawlers that are short of CPU time would exceed no rate
// limit, and would take the same time on both sides.
func compareInTurn(ctx context.Context, pairs []frameworkPair) (results []comparison, problems error) {
	for _, pair := range pairs {
		name := pair.alone.framework.name + "_" + pair.alone.Name
		record := func() error {
			r := pair.alone.row
			result := comparison{
				name: name, alone: pair.alone.result, behind: pair.behind.result,
				rowPages: r.Pages, leastSeconds: r.LeastSeconds, mocked: r.Mocks != nil,
			}
			results = append(results, result)
			return result.checkRow(r)
		}
		err := harness.RunPairs(ctx, 0, []harness.Pair{{Name: name, Ours: pair.behind.run, Peer: pair.alone.run, Report: record}})
		if err == nil && pair.behind.SecondNight {
			err = results[len(results)-1].addSecondNight(ctx, pair.behind)
		}
		problems = errors.Join(problems, err)
		if ctx.Err() != nil {
			break
		}
	}
	return results, problems
}
