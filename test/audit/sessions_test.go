package audit_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

func (c *crawl) askInSession(url string, fields ...string) request {
	m := message(url, fields...)
	return request{&c.Log, m, c.Ask(audit.Request{Message: m, Session: "s"})}
}

// moveAfter gets a page of a session through one exit, lets something happen, and gets the next
// through another exit.
func (c *crawl) moveAfter(happen func()) {
	c.askInSession("/1").finish("a", http.StatusOK)
	happen()
	c.Told(c.askInSession("/2").finish("b", http.StatusOK).number)
}

func TestCheck_ASessionKeepsItsExit(t *testing.T) {
	playPairs(t, "R60", map[string]pair{
		"one failed connection is no cause": func(c *crawl, bad bool) {
			c.moveAfter(func() {
				for range pick(bad, 1, 2) {
					c.ConnectionFailed("a")
				}
			})
		},
		"nor are two that lie far apart": func(c *crawl, bad bool) {
			c.moveAfter(func() {
				c.ConnectionFailed("a")
				advance(pick(bad, 2*time.Minute, time.Second))
				c.ConnectionFailed("a")
			})
		},
		"the exit must have ended already": func(c *crawl, bad bool) {
			c.moveAfter(func() { c.ExitEnds("a", time.Now().Add(pick(bad, time.Hour, 0))) })
		},
		"an ID expires": func(c *crawl, bad bool) {
			c.terms.IDLifetime = 5 * time.Minute
			c.moveAfter(func() { advance(pick(bad, time.Minute, 5*time.Minute)) })
		},
		"the rejection of another client counts only for the same exit": func(c *crawl, bad bool) {
			c.moveAfter(func() { c.ask("/other").finish(pick(bad, "c", "a"), http.StatusForbidden) })
		},
		"the rejection of an image from another site is no cause": func(c *crawl, bad bool) {
			c.moveAfter(func() {
				m := message("/ad.png", "Sec-Fetch-Dest: image", "Sec-Fetch-Site: "+pick(bad, "cross-site", "same-site"))
				m.Host = "images.example"
				request{&c.Log, m, c.Ask(audit.Request{Message: m, Session: "s"})}.finish("a", http.StatusForbidden)
			})
		},
		"the first response through the new exit tells of the move": func(c *crawl, bad bool) {
			c.askInSession("/1").finish("a", http.StatusForbidden)
			first := c.askInSession("/2").finish("b", http.StatusOK)
			second := c.askInSession("/3").finish("b", http.StatusOK)
			c.Told(pick(bad, second, first).number)
		},
	})
}
