package main

import (
	"context"
	"net/http"
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// crawler fetches pages of the demo's site, and checks their content.
type crawler struct{ harness.Crawler }

func newCrawler(r harness.Route) *crawler { return &crawler{harness.Crawler{Route: r}} }

// fetch requests a page once, and reports whether it arrived. The body of each page of the demo's
// site is an IP address.
func (c *crawler) fetch(ctx context.Context, path string) bool {
	status, body := c.ask(ctx, path)
	_, err := netip.ParseAddr(string(body))
	return status == http.StatusOK && err == nil
}

// ask returns the status 0 if the connection fails.
func (c *crawler) ask(ctx context.Context, path string) (status int, body []byte) {
	resp, err := c.Get(ctx, path)
	if err != nil && ctx.Err() == nil {
		harness.Note("lost %s%s: %v", c.Site, path, err)
	}
	return resp.Code, resp.Body
}
