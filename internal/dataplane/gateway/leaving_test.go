package gateway_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// aiohttp gives up a request in this way.
func TestLeaving_AClientThatClosesOnlyItsTLSGetsNoTurnAndNoPage(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]uint16{"TLS 1.2": tls.VersionTLS12, "TLS 1.3": tls.VersionTLS13} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: 160}}})
			g := w.startInspector()
			g.crawler("").get("/")
			client := g.open("shop.test:443", &tls.Config{
				ServerName: "shop.test", RootCAs: w.trusted, MaxVersion: version,
			})
			io.WriteString(client.Conn, "GET /late HTTP/1.1\r\nHost: shop.test\r\n\r\n")
			eventually.True(t, "the request waits", func() bool { return g.Stats().Queued == 1 })
			w.must(client.Conn.(*tls.Conn).CloseWrite())
			w.want("the request", w.history("/late"), ": client_left")
		})
	}
}

func TestLeaving_AClientThatClosesAFileHasFailedOnlyIfItMayHaveTimedOut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		after        time.Duration
		asksForRange bool
		fails        bool
	}{
		"at once":                  {after: 0},
		"where a range has begun":  {after: 5 * time.Second, asksForRange: true},
		"late and without a range": {after: 5 * time.Second, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			chunk := make([]byte, 64<<10)
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.Header.Get("Range") != "" {
					w.WriteHeader(http.StatusPartialContent)
					return
				}
				w.Header().Set("Content-Length", "1000000000000")
				for err := error(nil); err == nil; {
					_, err = w.Write(chunk)
				}
			})

			w.addExit("a")
			ledger := losses.NewLedger()
			run := runs.New(ledger)
			g, stopped := w.startStoppedInspector(func(o *gateway.Options) { o.Run = run })
			shop := g.openShop()
			shop.ask("GET", "/file", "Host: shop.test\r\n")

			want := losses.Progress{Pages: 1}
			if c.fails {
				want = losses.Progress{Failures: 1}
			}

			if c.asksForRange {
				text(g.openShop().ask("GET", "/file", "Host: shop.test\r\nRange: bytes=5000000-\r\n"))
				want.Pages++
			}

			stopped.Step(c.after)
			shop.Conn.Close()
			eventually.True(t, "the requests end", func() bool { return run.State().Receiving == 0 })
			w.want("the progress", fmt.Sprint(ledger.Progress()), fmt.Sprint(want))
		})
	}
}

func TestLeaving_ARunLearnsThatItsClientTimesOutInTheQueue(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: 160}}})
	run := runs.New(losses.NewLedger())
	g := w.startInspector(func(o *gateway.Options) { o.Run = run })
	g.crawler("").get("/")

	client := g.openShop()
	io.WriteString(client.Conn, "GET /late HTTP/1.1\r\nHost: shop.test\r\n\r\n")
	eventually.True(t, "the request waits", func() bool { return g.Stats().Queued == 1 })
	queued := time.Now()
	eventually.True(t, "the request is too old to have been cancelled", func() bool {
		return time.Since(queued) > time.Second
	})
	client.Conn.Close()
	eventually.True(t, "the run counts it", func() bool {
		return run.State().LeftQueue == 1 && run.State().LeftAfter >= 1000
	})
}
