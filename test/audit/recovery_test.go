package audit_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// askLate waits for the time after, and then makes a request that the gateway holds for a second.
func (c *crawl) askLate(after time.Duration) {
	c.terms.Host = host
	c.terms.FlawlessProxies = true

	const interval = 4 * time.Minute // After a longer one, a new crawl would begin.
	for n := 0; after > interval; n++ {
		advance(interval)
		after -= interval
		c.ask(fmt.Sprint("/meanwhile/", n)).finish("a", http.StatusOK)
	}
	advance(after)
	r := c.ask("/late")
	advance(time.Second)
	r.finish("a", http.StatusOK)
}

// closeFor has the site reject a request, and serve the next one through the same exit after d.
func (c *crawl) closeFor(d time.Duration) {
	c.ask("/rejected").finish("a", http.StatusForbidden)
	advance(d)
	c.ask("/served").finish("a", http.StatusOK)
}

func TestCheck_NothingDelaysARequestOnceTheSiteHasRecovered(t *testing.T) {
	playPairs(t, "R68", map[string]pair{
		"ten minutes after the last rejection": func(c *crawl, bad bool) {
			c.ask("/1").finish("a", http.StatusForbidden)
			c.askLate(pick(bad, 11*time.Minute, 9*time.Minute))
		},
		"ten minutes after the start of the next crawl": func(c *crawl, bad bool) {
			c.ask("/1").finish("a", http.StatusForbidden)
			advance(24 * time.Hour)
			c.ask("/2").finish("a", http.StatusOK)
			c.askLate(pick(bad, 11*time.Minute, 9*time.Minute))
		},
		"ten minutes after a stated end": func(c *crawl, bad bool) {
			c.ask("/1").finish("a", http.StatusForbidden)
			c.StatesEnd(time.Now().Add(time.Hour))
			c.askLate(pick(bad, 71*time.Minute, 69*time.Minute))
		},
		"an hour at a site that bans": func(c *crawl, bad bool) {
			c.terms.Punishes = true
			c.ask("/1").finish("a", http.StatusForbidden)
			c.askLate(pick(bad, 61*time.Minute, 59*time.Minute))
		},
		"twenty times a repeated closure, and five minutes": func(c *crawl, bad bool) {
			c.closeFor(time.Second)
			c.closeFor(90 * time.Second)
			c.askLate(pick(bad, 34*time.Minute, 33*time.Minute))
		},
		"only a closure of 90 seconds or more": func(c *crawl, bad bool) {
			c.closeFor(time.Second)
			c.closeFor(pick(bad, 89*time.Second, 90*time.Second))
			c.askLate(11 * time.Minute)
		},
		"only a repeated closure": func(c *crawl, bad bool) {
			c.closeFor(pick(bad, 2*time.Minute, time.Second))
			c.closeFor(pick(bad, time.Second, 2*time.Minute))
			c.askLate(11 * time.Minute)
		},
		"an hour after a stated quota was used up again": func(c *crawl, bad bool) {
			c.terms.StatesQuota = true
			c.closeFor(time.Second)
			c.closeFor(time.Second)
			c.askLate(pick(bad, 61*time.Minute, 59*time.Minute))
		},
		"as long as the site was closed": func(c *crawl, bad bool) {
			c.ask("/1").finish("a", http.StatusForbidden)
			advance(30 * time.Minute)
			c.ask("/2").finish("a", http.StatusForbidden)
			c.ask("/3").finish("a", http.StatusOK)
			c.askLate(pick(bad, 31*time.Minute, 29*time.Minute))
		},
	})
}
