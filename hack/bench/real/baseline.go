//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/retryloop"
)

const (
	// longestLoop is the time after which a retry loop counts as unable to finish.
	longestLoop = 300 * time.Second
	// stalled is how long a retry loop may go without a page once it is the only thing that the run
	// still waits for.
	stalled = 10 * time.Second
)

// baseline is the retry loop's crawl of its own copy of a row's site. Its exits are just source
// addresses, because that is all that the site sees of an exit, and a proxy for each address would
// take CPU time from the other crawls.
type baseline struct {
	*site
	// loop and stop are set by begin.
	loop *retryloop.Loop
	stop context.CancelFunc
	// ended is closed once err is set.
	ended chan struct{}
	err   error
}

// hasBaseline is false if a row has no page that the retry loop's client could get, or if the row
// is compared with what its server allows.
func (r row) hasBaseline() bool {
	return len(r.servers()) > 0 && r.Client == "" && r.Search.Pages == 0 && !r.isTimed()
}

// begin starts the retry loop in the background.
func (b *baseline) begin(ctx context.Context) error {
	paths, err := b.paths()
	if err != nil {
		return err
	}

	var exits []*http.Transport
	for i := range cmp.Or(b.Listed, poolSize) {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(b.Exit(i + 1))}}
		config := &tls.Config{RootCAs: harness.Trust(b.authority)}
		exits = append(exits, &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: config, MaxIdleConnsPerHost: clients})
	}

	b.loop = retryloop.New(retryloop.Options{
		Clients: clients, Exits: len(exits), Pages: b.Pages, Unobtainable: int(min(b.Bounds.Lost, float64(b.Pages))),
		Fetch: func(ctx context.Context, try retryloop.Try) retryloop.Outcome {
			return b.fetch(ctx, exits[try.Exit], b.host(try.Page), paths[try.Page])
		},
	})

	crawling, stop := context.WithTimeout(ctx, longestLoop)
	b.stop = stop
	b.ended = make(chan struct{})
	go func() {
		defer stop()
		b.loop.Run(crawling)
	}()
	go func() {
		defer close(b.ended)
		b.err = b.runOutage(crawling, ctx)
		<-crawling.Done()
	}()
	return nil
}

// fetch reports no progress to the loop, because a page has only 2 kB.
func (b *baseline) fetch(ctx context.Context, exit http.RoundTripper, host, path string) retryloop.Outcome {
	// The empty body keeps net/http from repeating a request whose connection the server has closed.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host+path, io.NopCloser(strings.NewReader("")))
	if err != nil {
		return retryloop.Outcome{}
	}
	req.Header.Set("User-Agent", harness.UserAgent)
	if b.Cookie != "" {
		req.Header.Set("Cookie", b.Cookie)
	}

	resp, err := exit.RoundTrip(req)
	if err != nil {
		return retryloop.Outcome{}
	}

	body, err := io.ReadAll(resp.Body)
	err = errors.Join(err, resp.Body.Close())
	arrived := err == nil && resp.StatusCode == http.StatusOK && string(body) == page(path)
	return retryloop.Outcome{Arrived: arrived, Status: resp.StatusCode, RetryAfter: resp.Header.Get("Retry-After")}
}

// end waits for the retry loop only while pages arrive, and then stops it.
func (b *baseline) end(ctx context.Context) error {
	for got := b.loop.Progress(); !got.Finished && got.Idle < stalled; got = b.loop.Progress() {
		if !harness.Wait(ctx, 100*time.Millisecond) {
			break
		}
	}

	b.stop()
	<-b.ended
	return errors.Join(b.err, b.alive(ctx))
}

// loopResult is what the retry loop and its servers have seen.
type loopResult struct {
	retryloop.Progress
	rejected, firewalled int
}

func (b *baseline) result() *loopResult {
	_, rejected, _ := countRequests(b.readLog(accessLog))
	return &loopResult{b.loop.Progress(), rejected.total(), len(firewalled(b.readLog(fail2banLog)))}
}
