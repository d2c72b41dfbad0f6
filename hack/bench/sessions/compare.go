package main

import (
	"context"
	"fmt"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// timeout bounds one try of a page. It is the default of goto in Playwright and Puppeteer.
const timeout = 30 * time.Second

// route is how the clients of one side reach the sites.
type route struct {
	// proxyOf returns the proxy of the session with a number, which counts from 1.
	proxyOf func(number int) *url.URL
	// gatewayCA is the gateway's CA in PEM form. It is empty for the peer, which has no gateway.
	gatewayCA []byte
	sessions  atomic.Int64
}

// session is an ID, and the proxy that keeps one exit for it.
type session struct {
	id    string
	proxy *url.URL
}

func sessionID(number int) string { return fmt.Sprint("s", number) }

func (r *route) newSession() session {
	number := int(r.sessions.Add(1))
	return session{sessionID(number), r.proxyOf(number)}
}

// withSuffix returns the proxy with a longer user name.
func withSuffix(proxy url.URL, suffix string) *url.URL {
	password, _ := proxy.User.Password()
	proxy.User = url.UserPassword(proxy.User.Username()+suffix, password)
	return &proxy
}

type comparison struct{ ours, peer *result }

func (r row) pair(epx harness.Epx) harness.Pair {
	var c comparison
	p := harness.Pair{Name: r.name, Report: func() error { return r.report(c) }}
	p.Ours = func(ctx context.Context) (err error) {
		c.ours, err = r.runWithGateway(ctx, epx)
		return err
	}
	p.Peer = func(ctx context.Context) (err error) {
		c.peer, err = r.runPeer(ctx)
		return err
	}
	return p
}

// runPeer gives the living entries to the sessions in round-robin order. Only a rotating endpoint
// reads the ID.
func (r row) runPeer(ctx context.Context) (*result, error) {
	w, err := startWorld(ctx, r)
	if err != nil {
		return nil, err
	}
	living := w.upstream.Pool.Living
	return w.runClients(ctx, &route{proxyOf: func(number int) *url.URL {
		return withSuffix(*w.upstream.URL(living[number%len(living)]), flakyproxy.IDMarker+sessionID(number))
	}})
}

func (r row) runWithGateway(ctx context.Context, epx harness.Epx) (got *result, err error) {
	w, err := startWorld(ctx, r)
	if err != nil {
		return nil, err
	}

	summary, sent, err := epx.Crawl(ctx, w.upstream, r.kind.flags(), &w.log, func(g *harness.Gateway) (err error) {
		got, err = w.runClients(ctx, &route{gatewayCA: g.Authority, proxyOf: func(number int) *url.URL {
			return withSuffix(*g.URL, ",session="+sessionID(number))
		}})
		return err
	})
	if err != nil {
		return nil, err
	}

	got.summary = summary
	if r.kind == tunnels { // The gateway cannot count the requests in a tunnel.
		got.breaches = w.log.CheckVisits(w.terms())
	} else {
		got.breaches = w.log.Check(w.terms(), sent)
	}
	return got, nil
}

// runClients returns a result even with an error. A page that fails is not an error.
func (w *world) runClients(ctx context.Context, via *route) (*result, error) {
	got := &result{}
	run := w.runLogins
	if w.kind == browser {
		run = w.runBrowser
	}

	began := time.Now()
	err := run(ctx, via, got)
	got.took = time.Since(began)

	got.sessions = via.sessions.Load()
	got.bytes = w.upstream.Pool.SiteBytes()
	got.connections = w.upstream.Pool.SiteConnections()
	return got, err
}
