package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	defaultLongest = 150 * time.Second
	// rampUp separates the starts of two clients, so that thousands of handshakes do not begin at once.
	rampUp = 3 * time.Millisecond
)

// result is what the clients, the site and the proxies have seen of one crawl.
type result struct {
	// lost includes the wrong bodies, and the pages that were not asked for in time.
	delivered, lost, wrong int
	// pageTime and pageBytes are sums over the delivered pages.
	pageTime   time.Duration
	pageBytes  int64
	took       time.Duration
	requests   int
	proxyBytes int64
	// The remaining fields are set only for a crawl through the gateway.
	diagnosis
	summary string
	peakMiB float64
}

type comparison struct {
	ours, peer result
	lateness   time.Duration
}

func (r row) compare(ctx context.Context) (c comparison, err error) {
	measuring, stop := context.WithCancel(ctx)
	lateness := make(chan time.Duration)
	go func() { lateness <- meanLateness(measuring) }()
	var both errgroup.Group
	if r.alone {
		both.SetLimit(1)
	}
	both.Go(func() (err error) {
		c.ours, err = r.crawlWithGateway(ctx)
		return err
	})
	both.Go(func() (err error) {
		c.peer, err = r.crawlWithPeer(ctx)
		return err
	})
	err = errors.Join(both.Wait(), ctx.Err())
	stop()
	c.lateness = <-lateness
	return c, err
}

func (r row) crawlWithPeer(ctx context.Context) (result, error) {
	r.name += "_" + string(r.peer)
	if r.peer == unheldPeer {
		r.site.binary = true
		return r.crawlWithGateway(ctx)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w, err := startWorld(ctx, r)
	if err != nil {
		return result{}, err
	}
	if r.peer == loopPeer {
		return w.crawl(ctx, newRetryLoop(w).fetch), nil
	}
	return w.crawl(ctx, w.withoutRetries(w.proxyURL(w.pool.All[0]), w.authorities)), nil
}

func (r row) crawlWithGateway(ctx context.Context) (got result, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w, err := startWorld(ctx, r)
	if err != nil {
		return got, err
	}
	err = harness.InSandbox(func(s *harness.Sandbox) error {
		g, err := startGateway(ctx, s, w)
		if err != nil {
			return err
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			got = w.crawl(ctx, w.withoutRetries(g.url, g.authority))
			harness.Wait(ctx, reportDelay)
		}()
		seen, watchErr := w.watch(ctx, g.api, done)
		<-done
		got.diagnosis = seen
		got.peakMiB = harness.Process(g.cmd.Process.Pid).PeakMiB()
		got.summary, err = g.stop()
		return errors.Join(watchErr, err)
	})
	return got, err
}

// crawl fetches each page, and prints the error of each page that is lost.
func (w *world) crawl(ctx context.Context, fetch fetchFunc) (r result) {
	ctx, cancel := context.WithTimeoutCause(ctx, cmp.Or(w.longest, defaultLongest), errors.New("the crawl has taken too long"))
	defer cancel()
	began := time.Now()
	var asked atomic.Int64
	var mu sync.Mutex
	var running sync.WaitGroup
	for client := range w.clients {
		running.Go(func() {
			harness.Wait(ctx, time.Duration(client)*rampUp)
			for ctx.Err() == nil {
				p := w.site.page(int(asked.Add(1)) - 1)
				if p.number >= w.pages {
					return
				}
				sent := time.Now()
				err := fetch(ctx, client, p)
				took := time.Since(sent)
				if err != nil {
					harness.Note("%s lost page %d (%d bytes) in %.1f s: %v", w.fullName(), p.number, p.size, took.Seconds(), err)
				}
				mu.Lock()
				r.add(p, took, err)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	if left := w.pages - int(asked.Load()); left > 0 {
		harness.Note("%s lost %d pages that it never asked for: %v", w.fullName(), left, context.Cause(ctx))
	}
	r.took = time.Since(began)
	r.lost = w.pages - r.delivered
	r.requests = w.origin.requestCount()
	r.proxyBytes = w.pool.SiteBytes()
	return r
}

func (r *result) add(p page, took time.Duration, err error) {
	if errors.Is(err, errWrongBody) {
		r.wrong++
	}
	if err == nil {
		r.delivered++
		r.pageTime += took
		r.pageBytes += p.size
	}
}
