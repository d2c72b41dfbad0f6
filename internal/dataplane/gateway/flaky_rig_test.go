package gateway_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// longPage is longer than what the rules of a Site read. Its text differs between versions and
// between places.
func longPage(version int) string {
	var page strings.Builder
	for n := 0; page.Len() < 150_000; n++ {
		fmt.Fprintf(&page, "%0500d\n", version*1000+n)
	}
	return page.String()
}

func sendPart(w http.ResponseWriter, part string) {
	io.WriteString(w, part)
	http.NewResponseController(w).Flush()
}

func listed(p *fleet.Proxy) {
	p.Pool = ""
	p.Source = "list"
}

// path is one way from a client to a site.
type path struct{ proxy, parameters, site string }

func (p path) scheme(proxy *fleet.Proxy) { proxy.Endpoint.Scheme = p.proxy }

func onEveryPath(t *testing.T, f func(*testing.T, path)) {
	for name, p := range map[string]path{
		"HTTPS":  {"http", "", "https://shop.test"},
		"HTTP":   {"http", "", "http://shop.test"},
		"SOCKS5": {"socks5", "", "https://shop.test"},
		"mirror": {"http", ",mirror", "https://shop.test"},
	} {
		t.Run(name, func(t *testing.T) { f(t, p) })
	}
}

// fetched is a body, or as much of it as has arrived before err.
type fetched struct {
	body string
	err  error
}

func (c *crawler) fetch(ctx context.Context, address string) fetched {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	req.Header = c.header.Clone()
	resp, err := c.Do(req)
	if err != nil {
		return fetched{err: err}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fetched{string(body), err}
}

func inBackground[T any](f func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- f() }()
	return result
}

// advanceUntil lets the gateway's time pass quickly for as long as the awaited event should take,
// and then at about the real speed. Sockets do not follow that clock, so on a busy machine it must
// not run on to the gateway's next deadline.
func (w *web) advanceUntil(c *clocktesting.FakeClock, expected time.Duration, what string, done func() bool) {
	w.Helper()
	began := c.Now()
	eventually.True(w, what, func() bool {
		if done() {
			return true
		}

		step := time.Second
		if c.Since(began) >= expected {
			step = 50 * time.Millisecond
		}
		c.Step(step)
		return false
	})
}

// recentRequest waits for the record of the request for path.
func (w *web) recentRequest(path string) client.RecentRequest {
	w.Helper()
	var request client.RecentRequest
	eventually.True(w, "the request has ended", func() bool {
		recent, err := w.client.Requests(w.Context(), client.RequestsQuery{})
		w.must(err)
		i := slices.IndexFunc(recent.Requests, func(r client.RecentRequest) bool { return r.Path == path })
		if i >= 0 {
			request = recent.Requests[i]
		}
		return i >= 0
	})
	return request
}

// history describes how the tries of the request for path and the request itself have ended.
func (w *web) history(path string) string {
	w.Helper()
	request := w.recentRequest(path)
	var all []string
	for _, try := range request.Tries {
		all = append(all, strings.TrimSpace(try.Kind+" "+cmp.Or(try.Error, try.Result)))
	}
	return strings.Join(all, ", ") + ": " + cmp.Or(request.Error, request.Result)
}

func (w *web) awaitTrait(name, trait string) {
	w.Helper()
	eventually.True(w, name+" is reported as "+trait, func() bool {
		status, err := w.client.SiteStatus(w.Context())
		w.must(err)
		return slices.ContainsFunc(status.ProxyFindings, func(f client.ProxyFinding) bool {
			return f.Name == name && f.Trait == trait
		})
	})
}

// intercept puts a listener before the named proxy. It passes a connection on unless handle, which
// gets its number from 1 on, reports true.
func (w *web) intercept(name string, handle func(n int, c net.Conn) bool) {
	behind := w.addressOf(name)
	var accepted atomic.Int32
	l := servers.TCP(w, func(c net.Conn) {
		if !handle(int(accepted.Add(1)), c) {
			servers.Relay(c, behind, nil)
		}
	})
	w.put(w.fleet.Get(key(name)), func(p *fleet.Proxy) {
		p.Endpoint.Port = servers.Port(l)
		p.Price.PerGB = 1 // spare connections would take numbers too
	})
}
