package compare

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Scope says what a site's rate limit counts. Scripts depend on the values.
type Scope string

// The scopes.
const (
	PerAddress Scope = "per_address"
	InTotal    Scope = "total"
)

// A Burst has so many requests, of which burstWidth are under way at a time.
const burstRequests, burstWidth = 24, 8

// Burst is the result of sending many requests through one exit. The gateway lets pinned requests
// exceed the learned rate of an exit, but takes their turns from the others. The site therefore
// gets no more than before, and only a limit per address objects.
type Burst struct {
	OK          int     `json:"ok"`
	RateLimited int     `json:"rateLimited"`
	PerSecond   float64 `json:"perSecond"`
}

// learned returns the learned rate of g in requests per second and exit, or 0.
func (g *Group) learned() float64 {
	rate, err := site.ParseRate(g.LearnedRate)
	if err != nil {
		return 0
	}
	return float64(time.Second) / float64(rate.Interval())
}

// wantsBurst reports whether a Burst through the first exit could tell the scope of a limit, in a
// few seconds and at no cost.
func (g *Group) wantsBurst() bool {
	another := func(e Exit) bool { return e.Proxy != g.Exits[0].Proxy }
	return g.learned() >= 1 && 2*g.learned() <= burstRequests && !g.Metered && slices.ContainsFunc(g.Exits, another) &&
		(g.Exits[0].Inspected.Result == site.OK || g.Exits[0].Inspected.Result == site.RateLimited)
}

func (f *Fetcher) burst(ctx context.Context, g *Group) *Burst {
	responses := make([]Response, burstRequests)
	began := time.Now()
	var running sync.WaitGroup
	for first := range burstWidth {
		running.Go(func() {
			for i := first; i < len(responses); i += burstWidth {
				responses[i] = f.get(ctx, g, f.URL, pinTo(g, &g.Exits[0]), client.Inspect)
			}
		})
	}

	running.Wait()
	return burstOf(responses, time.Since(began))
}

// burstOf counts every rejection by the site as its limit, because the exit has just worked, and
// many limits show as 503, 403 or a reset.
func burstOf(responses []Response, took time.Duration) *Burst {
	b := &Burst{}
	for _, r := range responses {
		switch {
		case r.Result == site.OK:
			b.OK++
		case r.Status != 0, r.Error == "connection_terminated":
			b.RateLimited++
		}
	}

	b.PerSecond = float64(b.OK+b.RateLimited) / took.Seconds()
	return b
}

// scopeOf returns "" unless the Burst of g is clear. A crawl at the limit meets it now and then, so
// a few limited requests show nothing.
func scopeOf(g *Group) Scope {
	switch b := g.Burst; {
	case b == nil:
		return ""
	case b.RateLimited >= burstRequests/4:
		return PerAddress
	case b.OK >= burstRequests-2 && b.PerSecond >= 2*g.learned():
		return InTotal
	}
	return ""
}
