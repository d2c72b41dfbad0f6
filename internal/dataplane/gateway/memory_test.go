package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func withMemory(limits memory.Limits) func(*gateway.Options) {
	return func(o *gateway.Options) { o.Memory = limits }
}

// roomForOneRequest also leaves room for a few connections.
var roomForOneRequest = withMemory(memory.Limits{Total: 2*memory.RequestCost - 1})

// stalledBeginning is short enough to be held. An eighth of it, which held bodies leave of a Budget
// of that size, has room for a request.
var stalledBeginning = strings.Repeat("x", 7<<18)

// newStallingWeb returns a site that sends the beginning of /stalled, and the rest once finish is
// closed.
func newStallingWeb(t *testing.T) (_ *web, finish chan struct{}) {
	finish = make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Content-Type", "text/html")
		if v.URL.Path == "/stalled" {
			sendPart(w, stalledBeginning)
			select {
			case <-finish:
			case <-v.Context().Done():
			}
		}
		io.WriteString(w, "end")
	})

	w.addExit("a")
	return w, finish
}

// beginStalled returns once the client has the head of /stalled.
func (g inspector) beginStalled() *http.Response {
	resp := g.openShop().ask(http.MethodGet, "/stalled", "Host: shop.test\r\n")
	g.want("the stalled page", resp.Status, "200 OK")
	return resp
}

func (g inspector) teamCrawler() *crawler {
	_, access := g.login(teamToken)
	return g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address,
		User: url.UserPassword(access.Username+",inspect", access.Password.Reveal()),
	})
}

func (g inspector) awaitWaitingForMemory(requests int) {
	g.Helper()
	eventually.True(g, fmt.Sprint(requests, " requests wait for memory"), func() bool {
		return g.Stats().WaitingForMemory == requests
	})
}

// The gateway's clock stands still, so a body that is held never begins.
func TestMemory_APageIsPassedOnWhileThereIsStillRoomForRequests(t *testing.T) {
	w, _ := newStallingWeb(t)
	g, _ := w.startStoppedInspector(withMemory(memory.Limits{Total: len(stalledBeginning)}))
	g.beginStalled()
	w.want("a page that must not wait", g.crawler(",wait=0").get("/second").String(), "200 1")
}

func TestMemory_ARequestWaitsUntilAnotherHasEnded(t *testing.T) {
	t.Parallel()
	onEveryPath(t, func(t *testing.T, p path) {
		w, finish := newStallingWeb(t)
		g, _ := w.startStoppedInspector(roomForOneRequest)
		first := g.beginStalled()
		second := inBackground(func() got { return g.crawler(p.parameters).get(p.site + "/second") })
		g.awaitWaitingForMemory(1)
		w.want("requests for the second page", fmt.Sprint(w.count("/second")), "0")
		close(finish)
		if text(first) != stalledBeginning+"end" {
			t.Error("the first page is not whole")
		}
		w.want("the second page", (<-second).String(), "200 1")
	})
}

func TestMemory_AWaitingRequestEndsWhenItsClientLeaves(t *testing.T) {
	t.Parallel()
	onEveryPath(t, func(t *testing.T, p path) {
		w, _ := newStallingWeb(t)
		g := w.startInspector(roomForOneRequest)
		g.beginStalled()
		ctx, leave := context.WithCancel(t.Context())
		second := inBackground(func() fetched { return g.crawler(p.parameters).fetch(ctx, p.site+"/second") })
		g.awaitWaitingForMemory(1)
		leave()
		<-second
		g.awaitWaitingForMemory(0)
		w.want("the request", w.history("/second"), ": client_left")
	})
}

func TestMemory_AWaitingRequestIsRejectedWhenItsWaitIsOver(t *testing.T) {
	w, _ := newStallingWeb(t)
	g, now := w.startStoppedInspector(roomForOneRequest)
	g.beginStalled()
	second := inBackground(func() got { return g.crawler(",wait=5").get("/second") })
	g.awaitWaitingForMemory(1)
	w.advanceUntil(now, 5*time.Second, "the request is rejected", func() bool { return len(second) == 1 })
	w.want("the response", (<-second).String(), "503 overloaded")
	w.want("requests for the second page", fmt.Sprint(w.count("/second")), "0")
}

func TestMemory_APrincipalIsServedWhileTheRequestsOfAnotherWait(t *testing.T) {
	w, _ := newStallingWeb(t)
	g := w.startInspector(roomForOneRequest)
	g.beginStalled()
	io.WriteString(g.openShop().Conn, "GET /second HTTP/1.1\r\nHost: shop.test\r\n\r\n")
	g.awaitWaitingForMemory(1)
	w.want("the other principal's page", g.teamCrawler().get("/team").String(), "200 1")
}

func TestMemory_TheOwnRequestsOfTheGatewayDoNotWaitForTheirClientsMemory(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/robots.txt" {
			return
		}

		w.Header().Set("ETag", `"1"`)
		if v.Header.Get("Range") != "" {
			http.ServeContent(w, v.Request, "", time.Time{}, strings.NewReader(longPage(1)))
			return
		}

		w.Header().Set("Accept-Ranges", "bytes")
		w.Header().Set("Content-Type", "application/zip")
		w.Header().Set("Content-Length", fmt.Sprint(len(longPage(1))))
		sendPart(w, longPage(1)[:100_000])
		panic(http.ErrAbortHandler)
	})

	w.addExit("a")
	w.setSite(site.Spec{Robots: "mybot"})
	if got := w.startInspector(roomForOneRequest).crawler("").get("/file"); got.body != longPage(1) {
		t.Errorf("got %d bytes that are not the file", len(got.body))
	}
	w.want("requests for robots.txt and the file", fmt.Sprint(w.count("/robots.txt"), w.count("/file")), "1 2")
}

func TestMemory_InspectedConnectionsAreLimitedAndGiveTheirMemoryBack(t *testing.T) {
	w, _ := newStallingWeb(t)
	g := w.startInspector(roomForOneRequest)
	var open []*tunnel
	last := g.open("shop.test:443", nil)
	for ; last.StatusCode == http.StatusOK && len(open) < 20; last = g.open("shop.test:443", nil) {
		open = append(open, last)
	}

	w.want("the connection beyond the limit", last.Status, "503 overloaded")
	w.want("a tunnel that is not inspected", g.connect("shop.test", "").Status, "200 Connection established")
	for _, c := range open {
		c.Conn.Close()
	}
	eventually.True(t, "all memory is free", func() bool { return g.Stats().MemoryUsed == 0 })
	w.want("a page", g.crawler("").get("/").String(), "200 1")
}

func TestMemory_TheSamplesOfAllPrincipalsHaveOneLimit(t *testing.T) {
	const pageSize, limit = 20 << 10, 64 << 10
	w := newWeb(t, titledPage("Shop", strings.Repeat("x", pageSize)))
	w.addExit("a")
	g := w.startInspector(withMemory(memory.Limits{Optional: 4 * limit}))
	for _, c := range []*crawler{g.crawler(""), g.teamCrawler()} {
		for n := range 20 {
			c.get(fmt.Sprintf("https://host%d.test/%d", n/4, n))
		}
		c.CloseIdleConnections()
	}

	eventually.True(t, "only the samples are left, within their limit", func() bool {
		used := g.Stats().MemoryUsed
		return used > 2*pageSize && used <= limit && g.server.Connections() == 0
	})
}
