package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// pace is the pause between two pages of a worker.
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

// repeat leases the proxy again and again, and passes each lease to use. It does not wait for the
// proxy, so one that is briefly unavailable causes an error.
func (w worker) repeat(proxy string, use func(worker, *client.Lease) error) {
	for w.pause() {
		l, err := w.client.Acquire(context.Background(), client.Request{Selector: map[string]string{"name": proxy}, TTL: ttl, Target: "site.example"})
		if err == nil {
			err = errors.Join(use(w, l), l.Release(context.Background()))
		}

		if errors.Is(err, client.ErrEpochChanged) || errors.Is(err, client.ErrUnknownLease) {
			fmt.Println(w.name, "loss")
		} else if err != nil {
			fmt.Printf("%s error %q\n", w.name, err)
		}
	}
}

// pause waits between two pages, and reports whether the worker should continue.
func (w worker) pause() bool {
	select {
	case <-w.stop:
		return false
	case <-time.After(pace):
		return true
	}
}

// cycle uses a lease for one page.
func (w worker) cycle(l *client.Lease) error {
	if err := w.fetch(l); err != nil {
		return err
	}
	return l.Report(context.Background(), client.ResultOK, "")
}

// hold uses a lease for as long as it can.
func (w worker) hold(l *client.Lease) error {
	for expires := l.ExpiresAt(); w.pause(); {
		if err := w.fetch(l); err != nil {
			return err
		}
		if now := l.ExpiresAt(); now.After(expires) {
			expires = now
			fmt.Println(w.name, "renewal")
		}
	}
	return nil
}

// fetch uses a new connection, because the transport would hide a failure on a reused one by trying
// again.
func (w worker) fetch(l *client.Lease) error {
	proxy, err := l.HTTPProxy(nil)
	if err != nil {
		return err
	}
	through := &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}
	res, err := (&http.Client{Transport: through, Timeout: 30 * time.Second}).Get(w.site)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()

	if body, err := io.ReadAll(res.Body); err != nil || string(body) != "page" {
		return errors.Join(fmt.Errorf("the response is not the site's page: %s", res.Status), err)
	}
	fmt.Println(w.name, "page")
	return nil
}
