package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// startRedirects returns a crawler that follows no redirect by itself, and a function that lets
// time pass.
func (w *web) startRedirects() (_ *crawler, pass func(time.Duration)) {
	w.addExits("a", "b", "c")
	g, clock := w.startStoppedInspector()
	c := g.crawler("")
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

	return c, func(d time.Duration) {
		clock.Step(d)
		eventually.True(w, "the gateway is ready", g.Ready)
	}
}

// exitsFor counts the exits of six requests for path.
func (c *crawler) exitsFor(path string) string {
	exits := map[string]bool{}
	for range 6 {
		exits[c.get(path).exit()] = true
	}
	return fmt.Sprint(len(exits))
}

// awaitAllExits requests path until all three exits have served it. No fixed number of requests is
// enough, because a try stays in its exit's load for a moment after the client has the response.
// The clock is stopped, so a target that keeps its exit never passes.
func (c *crawler) awaitAllExits(what, path string) {
	c.t.Helper()
	exits := map[string]bool{}
	eventually.True(c.t, what, func() bool {
		exits[c.get(path).exit()] = true
		return len(exits) == 3
	})
}

func TestRedirect_ItsTargetKeepsItsExitUntilItIsRequested(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if item, isPage := strings.CutPrefix(v.URL.Path, "/page/"); isPage {
			http.Redirect(rw, v.Request, "/file/"+item, http.StatusFound)
		}
	})
	c, pass := w.startRedirects()
	exit := c.get("/page/1").exit()
	c.get("/page/2")

	pass(5*time.Minute - time.Second)
	w.want("the exit of a late request", c.get("/file/1").exit(), exit)
	pass(9 * time.Second)
	w.want("exits within ten seconds of that request", c.exitsFor("/file/1"), "1")
	c.awaitAllExits("a target takes any exit after five minutes", "/file/2")
	pass(time.Second)
	c.awaitAllExits("a target takes any exit after those ten seconds", "/file/1")
}

func TestRedirect_APopularTargetDoesNotStayOnOneExit(t *testing.T) {
	t.Parallel()
	// Each visit requests these paths in turn. All but the last are redirected to the next.
	for name, paths := range map[string][]string{
		"the target of many URLs":          {"/old", "/popular"},
		"a URL that redirects to itself":   {"/popular", "/popular"},
		"a URL that leads back by a check": {"/popular", "/check", "/popular"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if next := v.Header.Get("Next"); next != "" {
					http.Redirect(rw, v.Request, next, http.StatusFound)
				}
			})
			c, pass := w.startRedirects()

			for n := range 12 {
				exits := map[string]bool{}
				for i, path := range paths {
					c.header.Del("Next")
					if i+1 < len(paths) {
						c.header.Set("Next", paths[i+1])
					}
					exits[c.get(path).exit()] = true
				}
				w.want(fmt.Sprint("the exits of visit ", n), fmt.Sprint(len(exits)), "1")
				pass(4 * time.Second)
			}

			if w.exitsOf("shop.test") < 2 {
				t.Error("all visits have used one exit")
			}
		})
	}
}
