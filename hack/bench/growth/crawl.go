package main

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// lastPage gives each request its own URL.
var lastPage atomic.Int64

func (g *gateway) request(host string) []byte {
	password, _ := g.URL.User.Password()
	authorization := harness.ProxyAuthorization(g.URL.User.Username(), password)
	return fmt.Appendf(nil, "GET http://%s/page/%d HTTP/1.1\r\nHost: %[1]s\r\n%[3]s\r\n", host, lastPage.Add(1), authorization)
}

// crawl requests the given number of pages over the given number of connections, and counts the
// pages that were not served.
func (g *gateway) crawl(ctx context.Context, pages, connections int, hostOf func(page int) string) (lost int, err error) {
	var next, failed atomic.Int64
	err = harness.Each(ctx, connections, connections, func(int) error {
		for n := int(next.Add(1)); n <= pages; n = int(next.Add(1)) {
			conn, err := harness.Dial(ctx, g.URL.Host)
			if err != nil {
				return err
			}
			for ; n <= pages; n = int(next.Add(1)) {
				if err = conn.Call(g.request(hostOf(n)), http.StatusOK); err != nil {
					failed.Add(1)
					break
				}
			}
			_ = conn.Close()
			if err != nil && conn.Status == 0 {
				return err
			}
		}
		return nil
	})
	return int(failed.Load()), err
}

// crawlAll is like crawl, but expects every page to be served. It fails if more than one page in a
// thousand is lost.
func (g *gateway) crawlAll(ctx context.Context, pages, connections int, hostOf func(page int) string) error {
	lost, err := g.crawl(ctx, pages, connections, hostOf)
	if err == nil && lost > pages/1000 {
		return fmt.Errorf("%s: %d of %d pages were lost", g.name, lost, pages)
	}
	return err
}

func onlyShop(int) string { return shop }

// hold sends n requests to the shop without waiting for them. It counts those without a response
// in waiting, and closes the connections when ctx ends.
func (g *gateway) hold(ctx context.Context, n int, waiting *atomic.Int64) error {
	for range n {
		conn, err := harness.Dial(ctx, g.URL.Host)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		if _, err := conn.Write(g.request(shop)); err != nil {
			return err
		}

		waiting.Add(1)
		go func() {
			_, _ = conn.Read(make([]byte, 1))
			waiting.Add(-1)
		}()
	}
	return nil
}

// awaitProbes waits until all proxies are available to the gateway, so that the cost of their first
// probes is not measured.
func (g *gateway) awaitProbes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 11*time.Minute)
	defer cancel()

	for harness.Wait(ctx, 100*time.Millisecond) {
		metrics, err := harness.Scrape(ctx, g.Metrics)
		if err != nil {
			return err
		}
		if int(metrics["egress_gateway_available_proxies"].GetMetric()[0].GetGauge().GetValue()) == g.proxies {
			return nil
		}
	}
	return fmt.Errorf("%s: waiting for the first probes: %w", g.name, ctx.Err())
}

// withProbed is like the method with, but calls use only when every proxy has passed its probe.
func (u setup) withProbed(ctx context.Context, use func(*gateway) error) error {
	return u.with(ctx, func(g *gateway) error {
		if err := g.awaitProbes(ctx); err != nil {
			return err
		}
		return use(g)
	})
}
