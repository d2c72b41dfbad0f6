package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// pace is the pause between two rounds of a worker.
	pace = 50 * time.Millisecond
	// ttl is long enough that a renewal can be retried for 10 s, like each of the client's other calls.
	ttl = 20 * time.Second
)

// worker is one goroutine of the crawler. It finishes the call that it has begun, so that stopping
// causes no errors.
type worker struct {
	name   string
	client *client.Client
	site   string
	stop   <-chan struct{}
}

func (w worker) repeat(round func(worker)) func() {
	return func() {
		for w.pause() {
			round(w)
		}
	}
}

// pause waits between two rounds, and reports whether the worker should continue.
func (w worker) pause() bool {
	select {
	case <-w.stop:
		return false
	case <-time.After(pace):
		return true
	}
}

// acquire does not wait for a proxy, so a proxy that is briefly unavailable causes an error.
func (w worker) acquire(proxy string) *client.Lease {
	l, err := w.client.Acquire(context.Background(), client.Request{Selector: map[string]string{"name": proxy}, TTL: ttl, Target: "site.example"})
	record(w.name, "acquire", err)
	return l
}

// cycle uses a lease for one request.
func (w worker) cycle(proxy string) {
	if l := w.acquire(proxy); l != nil {
		w.fetch(l)
		record(w.name, "report", l.Report(context.Background(), client.ResultOK, ""))
		record(w.name, "release", l.Release(context.Background()))
	}
}

// hold uses a lease until it is lost, and then reports a ban by another site.
func (w worker) hold(proxy string) {
	l := w.acquire(proxy)
	if l == nil {
		return
	}

	for expires := l.ExpiresAt(); w.fetch(l) && w.pause(); {
		if now := l.ExpiresAt(); now.After(expires) {
			expires = now
			record(w.name, "renew", nil)
		}
	}

	record(w.name, "report", l.Report(context.Background(), client.ResultBanned, "other.example"))
	record(w.name, "release", l.Release(context.Background()))
}

// fetch gets the site through the leased proxy, and reports whether the lease was still valid.
func (w worker) fetch(l *client.Lease) bool {
	proxy, err := l.HTTPProxy(nil)
	if err != nil {
		record(w.name, "lease", err)
		return false
	}
	// Each fetch uses a new connection, because the transport would hide a failure on a reused one
	// by trying again.
	record(w.name, "fetch", get(&http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, w.site))
	return true
}

func get(through http.RoundTripper, site string) error {
	res, err := (&http.Client{Transport: through, Timeout: 30 * time.Second}).Get(site)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err == nil && string(body) != "page" {
		return fmt.Errorf("the response is not the site's page: %s", res.Status)
	}
	return err
}

// list expects all the proxies to be listed as healthy.
func (w worker) list(proxies []string) {
	missing := slices.Clone(proxies)
	for p, err := range w.client.Proxies(context.Background(), client.ListOptions{}) {
		if err != nil {
			record(w.name, "list", err)
			return
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return p.Healthy && name == p.Attributes["name"] })
	}

	var err error
	if len(missing) > 0 {
		err = fmt.Errorf("not listed as healthy: %v", missing)
	}
	record(w.name, "list", err)
}
