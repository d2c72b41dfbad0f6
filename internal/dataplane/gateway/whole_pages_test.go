package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestWholePages_ALongPageThatBreaksOffIsFetchedAgain(t *testing.T) {
	t.Parallel()
	onEveryPath(t, func(t *testing.T, p path) {
		var versions atomic.Int32
		w := newWeb(t, func(w http.ResponseWriter, _ visit) {
			version := int(versions.Add(1))
			w.Header().Set("Content-Type", "text/html")
			sendPart(w, longPage(version))
			if version < 3 {
				panic(http.ErrAbortHandler)
			}
		})
		w.addExit("only", p.scheme)
		if got := w.startInspector().crawler(p.parameters).get(p.site + "/"); got.body != longPage(3) {
			t.Errorf("got %d bytes that are not the third version", len(got.body))
		}
		w.want("the tries", w.history("/"), "http_response_incomplete, http_response_incomplete, ok: ok")
	})
}

func TestWholePages_ABodyThatStaysBrokenCountsAsFailedAndIsBilled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		site     site.Spec
		requests int
	}{"by default": {requests: site.DefaultMaxTries + 1}, "with streaming": {site.Spec{Streaming: true}, 1}} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, _ visit) {
				w.Header().Set("Content-Length", "200000")
				sendPart(w, longPage(1))
				panic(http.ErrAbortHandler)
			})
			w.addExits("a", "b")
			w.setSite(c.site)
			if got := w.startInspector().crawler("").fetch(t.Context(), "https://shop.test/"); got.err == nil {
				t.Error("the body has ended as if it were whole")
			}

			w.wantNoBan(1)
			for u, err := range w.client.Usage(t.Context(), client.UsageByPrincipal, time.Hour) {
				w.must(err)
				billed := u.BytesDown > int64(c.requests*len(longPage(1)))
				w.want("pages, failures, requests and billing",
					fmt.Sprint(u.Results.OK, u.Failures, w.count("/"), billed),
					fmt.Sprint(0, 1, c.requests, true))
			}
		})
	}
}

func TestWholePages_ARequestWhoseClientHasLeftCountsAsFailed(t *testing.T) {
	respond := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		<-respond
		echoExit(w, v)
	})
	w.addExit("a")

	g, stopped := w.startStoppedInspector()
	shop := g.openShop()
	io.WriteString(shop.Conn, "GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n")
	eventually.True(t, "the request arrives", func() bool { return w.count("/") == 1 })
	stopped.Step(time.Second)
	shop.Conn.Close()
	close(respond)
	w.want("the request", w.history("/"), "client_left: client_left")
}

// The gateway's clock stands still, so a body that is held never begins.
func TestWholePages_StreamsAndLargeBodiesBeginBeforeTheyEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ kind, beginning string }{
		"an event stream":   {"text/event-stream", "data: 1\n\n"},
		"JSON lines":        {"application/x-ndjson", "{}\n"},
		"a very large page": {"text/html", strings.Repeat("x", responsebody.MaxSize+1)},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				w.Header().Set("Content-Type", c.kind)
				sendPart(w, c.beginning)
				<-v.Context().Done()
			})
			w.addExit("a")

			g, _ := w.startStoppedInspector()
			_, err := io.CopyN(io.Discard, g.openShop().ask("GET", "/", "Host: shop.test\r\n").Body,
				int64(len(c.beginning)))
			w.must(err)
		})
	}
}

func TestWholePages_APageThatPausesIsPassedOnAndStaysWhole(t *testing.T) {
	finish := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Content-Type", "text/html")
		sendPart(w, longPage(1))
		select {
		case <-finish:
			io.WriteString(w, longPage(2))
		case <-v.Context().Done():
		}
	})
	w.addExit("a")

	g, stopped := w.startStoppedInspector()
	shop := g.openShop()
	head := inBackground(func() *http.Response { return shop.ask("GET", "/", "Host: shop.test\r\n") })
	w.advanceUntil(stopped, responsebody.LongestHold, "the page begins", func() bool { return len(head) > 0 })
	close(finish)
	if text(<-head) != longPage(1)+longPage(2) {
		t.Error("the page is not whole")
	}
}
