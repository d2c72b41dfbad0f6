package gateway_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
)

// Only Linux has the further loopback addresses that the exits need.
func TestAhead_ExceedsNoLimitOfOneConnectionForEachAddress(t *testing.T) {
	const proxies, connections, pages = 12, 8, 400
	w := newWeb(t, emptyPage)
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(application.Close)
	certificate, err := w.certificate(&tls.ClientHelloInfo{ServerName: "shop.test"})
	w.must(err)
	w.secure = servers.HAProxy(t, certificate, application.Listener.Addr(), `
		option httpclose
		stick-table type ip size 100 store conn_cur
		tcp-request connection track-sc0 src
		http-request deny deny_status 429 if { sc0_conn_cur gt 1 }`)

	w.sources = map[string]net.Addr{}
	for n := range byte(proxies) {
		w.sources[fmt.Sprint("exit", n)] = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2+n)}
	}
	for name := range w.sources {
		w.addExit(name)
	}

	var mu sync.Mutex
	results := map[string]int{}
	c := w.startInspector().crawler("")
	workers.Each(t.Context(), pages, connections, func(_, n int) error {
		method := http.MethodGet
		if n%10 == 9 {
			method = http.MethodPost
		}
		page := c.do(method, numbered(n), nil)
		mu.Lock()
		defer mu.Unlock()
		results[fmt.Sprint(page.StatusCode, " at try ", page.Header.Get("X-Egress-Tries"))]++
		return nil
	})
	w.want("the responses", fmt.Sprint(results), fmt.Sprintf("map[200 at try 1:%d]", pages))
}
