//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// listVendor sells proxies that leave from their own loopback addresses, and serves their list.
type listVendor struct {
	t *testing.T
	// url is that of the list, with a token.
	url string

	mu       sync.Mutex
	password string
	proxies  map[string]*forwardproxy.Server
	// listed are the addresses in the list. fault, unless it is nil, responds in its place.
	listed []string
	fault  http.HandlerFunc
}

const listToken = "list-token-7f3a"

func newListVendor(t *testing.T, exits ...string) *listVendor {
	v := &listVendor{t: t, password: "first-password", proxies: map[string]*forwardproxy.Server{}}
	list := httptest.NewServer(http.HandlerFunc(v.serveList))
	t.Cleanup(list.Close)
	t.Cleanup(func() { v.renew() })
	v.url = list.URL + "/list?token=" + listToken
	v.renew(exits...)
	return v
}

func (v *listVendor) change(do func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	do()
}

func (v *listVendor) list() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var text strings.Builder
	for _, address := range v.listed {
		fmt.Fprintf(&text, "%s:customer:%s\n", address, v.password)
	}
	return text.String()
}

func (v *listVendor) serveList(w http.ResponseWriter, r *http.Request) {
	var fault http.HandlerFunc
	v.change(func() { fault = v.fault })
	if fault != nil {
		fault(w, r)
		return
	}
	io.WriteString(w, v.list())
}

// renew replaces all proxies at once, and closes the connections of the old ones.
func (v *listVendor) renew(exits ...string) {
	var old map[string]*forwardproxy.Server
	v.change(func() {
		old, v.proxies, v.listed = v.proxies, map[string]*forwardproxy.Server{}, nil
		for _, exit := range exits {
			v.listed = append(v.listed, v.start(exit))
		}
	})

	now, cancel := context.WithCancel(context.WithoutCancel(v.t.Context()))
	cancel()
	for _, proxy := range old {
		proxy.Shutdown(now)
	}
}

func (v *listVendor) start(exit string) (address string) {
	policy := forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	l := servers.Listen(v.t, exit+":0")
	v.proxies[exit] = servers.Proxy(v.t, l, forwardproxy.Config{
		Dial: forwardproxy.NewDialer(policy, netip.MustParseAddr(exit), 5*time.Second),
		Authorize: func(username, password string, _ bool) (ok bool) {
			v.change(func() { ok = username == "customer" && password == v.password })
			return ok
		},
	})
	return l.Addr().String()
}

// startSite serves the caller's address on 127.0.0.2. It closes each connection, so that every
// request needs a working proxy.
func startSite(t *testing.T) (url string) {
	return servers.Site(t, "127.0.0.2:0", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		if r.URL.Path == "/teapot" {
			w.WriteHeader(http.StatusTeapot)
		}
		servers.EchoExit(w, r)
	})
}
