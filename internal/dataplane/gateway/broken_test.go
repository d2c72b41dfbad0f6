package gateway_test

import (
	"context"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func kill(exit *forwardproxy.Server) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	exit.Shutdown(now)
}

// breakOff sends the beginning of a page, and closes the connection.
func breakOff(w http.ResponseWriter) {
	io.WriteString(w, "half")
	http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

func TestBroken_APageThatBreaksOffIsFetchedAgain(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, parameters, length string }{
		{name: "chunked"},
		{name: "with a length", length: "5"},
		{name: "in a session", parameters: ",session=s"},
		{name: "in a strict session", parameters: ",session=s,strict=true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var first sync.Once
			w := newWeb(t, func(w http.ResponseWriter, _ visit) {
				if c.length != "" {
					w.Header().Set("Content-Length", c.length)
				}
				first.Do(func() { breakOff(w) })
				io.WriteString(w, "whole")
			})
			w.addExits("a", "b")
			w.want("the page", w.startInspector().crawler(c.parameters).get("/").body, "whole")

			seen := w.seen()
			if stayed := seen[0].exit == seen[len(seen)-1].exit; stayed != (c.parameters != "") {
				t.Errorf("the page was sent through %s and then through %s", seen[0].exit, seen[len(seen)-1].exit)
			}
		})
	}
}

func TestBroken_APageThatAlwaysBreaksOffIsRelayedAsItIs(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, _ visit) { breakOff(w) })
	w.addExits("a", "b")
	g := w.startInspector()
	for _, method := range []string{"GET", "POST"} {
		body, err := io.ReadAll(g.openShop().ask(method, "/"+method, "Host: shop.test\r\n").Body)
		if string(body) != "half" || err == nil {
			t.Errorf("%s got %q and the error %v, want the beginning and an error", method, body, err)
		}
	}

	if n := w.count("/POST"); n != 1 {
		t.Errorf("the POST was sent %d times", n)
	}
}

func TestBroken_ASessionMovesWhenItsProxyDiesDuringARequest(t *testing.T) {
	arrived := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.exit == "a" {
			close(arrived)
			<-v.Context().Done()
		}
		echoExit(w, v)
	})
	a := w.addExit("a")
	w.pin("s")
	w.addExit("b")

	c, page := w.startInspector().crawler(",session=s"), make(chan got, 1)
	go func() { page <- c.get("/") }()
	eventually.Receive(t, "the request", arrived)
	kill(a)
	w.want("the exit", eventually.Receive(t, "the page", page).body, "b")
}

func TestBroken_ARequestWhoseProxyIsDeadWaitsForAnother(t *testing.T) {
	t.Parallel()
	for name, parameters := range map[string]string{"alone": "", "in a session": ",session=s"} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			a := w.addExit("a")
			w.addExit("banned")
			w.ban("banned", "shop.test")
			g, page := w.startInspector(), make(chan got, 1)
			kill(a)
			go func() { page <- g.crawler(parameters).get("/") }()
			eventually.True(t, "the failure is reported", func() bool {
				_, probed := w.probed.Load("a")
				return probed
			})

			w.addExit("new")
			w.want("the exit", eventually.Receive(t, "the page", page).body, "new")
		})
	}
}

func TestBroken_ARequestDoesNotWaitIfEveryProxyHasFailedIt(t *testing.T) {
	w := newWeb(t, echoExit)
	kill(w.addExit("a"))
	w.want("the response", w.startInspector().crawler("").get("/").String(), "502 upstream_failed")
}

func TestBroken_ARequestGoesOnThroughAListOfDeadEntriesUntilOneWorks(t *testing.T) {
	w := newWeb(t, echoExit)
	for _, name := range []string{"a", "b", "c", "d"} {
		kill(w.addExit(name, listed))
	}

	g, page := w.startInspector(), make(chan got, 1)
	go func() { page <- g.crawler("").get("/") }()
	eventually.True(t, "more entries have failed than a pool would get", func() bool {
		failed := 0
		for range w.probed.Range {
			failed++
		}
		return failed == 4 || len(page) > 0
	})

	w.addExit("renewed", listed)
	w.want("the exit", eventually.Receive(t, "the page", page).body, "renewed")
}
