package gateway_test

import (
	"crypto/tls"
	"io"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// aiohttp gives up a request in this way.
func TestLeaving_AClientThatClosesOnlyItsTLSGetsNoTurnAndNoPage(t *testing.T) {
	for name, version := range map[string]uint16{"TLS 1.2": tls.VersionTLS12, "TLS 1.3": tls.VersionTLS13} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: 160}}})
			g := w.startInspector()
			g.crawler("").get("/")
			client := g.open("shop.test:443", &tls.Config{ServerName: "shop.test", RootCAs: w.trusted, MaxVersion: version})
			io.WriteString(client.Conn, "GET /late HTTP/1.1\r\nHost: shop.test\r\n\r\n")
			eventually.True(t, "the request waits", func() bool { return g.Stats().Queued == 1 })
			w.must(client.Conn.(*tls.Conn).CloseWrite())
			w.want("the request", w.history("/late"), ": client_left")
		})
	}
}
