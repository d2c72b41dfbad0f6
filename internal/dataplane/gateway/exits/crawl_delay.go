package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// crawlDelay returns that of the host's robots.txt, or 0 if the Site's own total is stricter.
func (t *Try) crawlDelay() time.Duration {
	if !t.site.ObeysRobots() {
		return 0
	}
	if delay := t.m.o.CrawlDelay(t.spec.Namespace, t.host); delay > t.site.RateLimit().Total.Interval() {
		return delay
	}
	return 0
}

// awaitDelay waits for the turn that a Crawl-delay allows, which has a queue of its own because it is for one host of the Site. It comes last, so that
// nothing moves two requests together again. hasTurn says that t has waited for the Site's own rates, and so must keep its exit.
func (s *Search) awaitDelay(ctx context.Context, t *Try, delay time.Duration, hasTurn bool) (*Try, *Refusal) {
	k := s.newTicket(t, hasTurn)
	k.forDelay(delay)
	granted, refusal := s.redeem(ctx, k)
	if refusal != nil {
		refusal.CrawlDelay = delay
	}
	return granted, refusal
}

func (k *ticket) forDelay(delay time.Duration) {
	k.Site = blocks.Key{Namespace: k.t.spec.Namespace, Site: site.CrawlDelayKey(k.t.host)}
	k.Rate = site.RateOfDelay(delay)
	k.MayMoveUp = false
}

// awaitDelay is awaitTurn for the Crawl-delay.
func (c *Check) awaitDelay(ctx context.Context) bool {
	delay := c.try.crawlDelay()
	if delay == 0 {
		return true
	}
	k := c.newTicket()
	k.forDelay(delay)
	return c.m.o.Pacing.Await(ctx, &k.Request, nobody.Left).Result == pacing.Granted
}
