package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// A second try would make a site such as Telegram end the first with 409.
func TestPolls_GetNoSecondTry(t *testing.T) {
	finish := make(chan struct{})
	w := newWeb(t, func(http.ResponseWriter, visit) { <-finish })
	w.addExits("a", "b")
	g, stopped := w.startStoppedInspector()

	var clients sync.WaitGroup
	queries := []string{"timeout=25&offset=7", "index=7&wait=5m", "poll", "WaitTimeSeconds=20", "feed=longpoll", "watch=1"}
	for _, query := range queries {
		clients.Go(func() { w.want(query, g.crawler("").get("/updates?"+query).String(), "200 1") })
	}
	preferring := g.crawler("")
	preferring.header.Set("Prefer", "wait=25")
	clients.Go(func() { w.want("Prefer", preferring.get("/updates").String(), "200 1") })
	polls := len(queries) + 1
	eventually.True(t, "all arrive", func() bool { return w.count("/updates") == polls })

	clients.Go(func() { g.crawler("").get("/survey?poll_id=7&waitlist=1&country=kuwait") })
	w.advanceUntil(stopped, 25*time.Second, "a page has got two more tries", func() bool { return w.count("/survey") > 2 })
	w.want("polls at the site", fmt.Sprint(w.count("/updates")), fmt.Sprint(polls))
	close(finish)
	clients.Wait()
}

func TestPolls_AreNoControlRequests(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if !strings.HasPrefix(v.URL.Path, "/updates") {
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExits("a", "b")
	g := w.startInspector()
	c := g.crawler(withoutLateTries)

	const polls = 4
	for n := range polls {
		c.get(fmt.Sprint("/updates?timeout=25&offset=", n))
	}
	c.get("/forbidden")
	eventually.True(t, "a control request is sent", func() bool { return g.Stats().Controls > 0 })
	w.want("polls at the site", fmt.Sprint(w.count("/updates")), fmt.Sprint(polls))
}
