package main

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	defaultLongest = 150 * time.Second
	// rampUp separates the starts of two clients, so that thousands of handshakes do not begin at once.
	rampUp = 3 * time.Millisecond
)

// result is what the clients, the site and the proxies have seen of one crawl.
type result struct {
	// lost includes the wrong bodies, and the pages that were not requested in time.
	delivered, lost, wrong int
	// pageTime and pageBytes are sums over the delivered pages.
	pageTime   time.Duration
	pageBytes  int64
	took       time.Duration
	requests   int
	proxyBytes int64
	// unasked counts the pages that were not requested in time.
	unasked int
	// replaced counts the URLs for which the host's own rejection did not reach the client.
	replaced int
	// highestCost and highestMeanCost are what the URLs of hopeless hosts have cost (see openWeb).
	highestCost, highestMeanCost float64
	// clientBusy is the share of the time in which Scrapy ran or waited for a CPU.
	clientBusy float64
	// The remaining fields are set only for a crawl through the gateway.
	diagnosis
	summary       string
	peakMiB       float64
	notifications int
	// breaches is the result of the audit.
	breaches error
}

type comparison struct{ ours, peer result }

func (r row) pair() harness.Pair {
	var c comparison
	p := harness.Pair{Name: r.name, Alone: r.alone, Report: func() error { return r.report(c) }}

	p.Ours = func(ctx context.Context) (err error) {
		switch {
		case len(r.runs) > 0:
			c.ours, err = r.crawlRepeatedly(ctx)
		case r.notifies:
			c.ours, err = r.inWorld(ctx, (*world).crawlWithServe)
		default:
			c.ours, err = r.inWorld(ctx, (*world).crawlWithGateway)
		}
		return err
	}

	p.Peer = func(ctx context.Context) (err error) {
		c.peer, err = r.crawlWithPeer(ctx)
		return err
	}
	return p
}

// inWorld gives a crawl its own site and proxies, which end with it.
func (r row) inWorld(ctx context.Context, crawl func(*world, context.Context) (result, error)) (result, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w, err := startWorld(ctx, r)
	if err != nil {
		return result{}, err
	}
	return crawl(w, ctx)
}

func (r row) crawlWithPeer(ctx context.Context) (result, error) {
	r.name += "_" + string(r.peer)
	switch r.peer {
	case loopPeer:
		return r.inWorld(ctx, (*world).crawlWithLoop)
	case directPeer:
		return r.inWorld(ctx, (*world).crawlDirectly)
	case unheldPeer:
		r.site.binary = true
		return r.inWorld(ctx, (*world).crawlWithGateway)
	default:
		return result{}, nil
	}
}

func (w *world) crawlDirectly(ctx context.Context) (result, error) {
	var proxies []*url.URL
	for _, address := range w.upstream.Pool.All {
		proxies = append(proxies, w.upstream.URL(address))
	}
	return w.crawlThrough(ctx, w.upstream.Authorities, proxies...)
}

func (r row) crawlRepeatedly(ctx context.Context) (sum result, err error) {
	const runsAtOnce = 4
	var mu sync.Mutex
	err = harness.Each(ctx, len(r.runs), runsAtOnce, func(i int) error {
		once := r
		once.site.rule = r.runs[i]
		got, err := once.inWorld(ctx, (*world).crawlWithGateway)

		mu.Lock()
		defer mu.Unlock()
		sum.delivered += got.delivered
		sum.lost += got.lost
		sum.wrong += got.wrong
		sum.requests += got.requests
		sum.pageTime += got.pageTime
		sum.took += got.took
		sum.breaches = errors.Join(sum.breaches, got.breaches)
		return err
	})
	return sum, err
}

func (w *world) crawlWithGateway(ctx context.Context) (got result, err error) {
	mode := "--inspect"
	if w.mirror {
		mode = "--mirror"
	}
	summary, sent, err := epx.Crawl(ctx, w.upstream, []string{mode}, &w.log, func(g *harness.Gateway) (crawlErr error) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			got, crawlErr = w.crawlThrough(ctx, g.Authority, g.URL)
			harness.Wait(ctx, reportDelay)
		}()

		seen, watchErr := w.watch(ctx, g.API, done)
		<-done
		got.diagnosis = seen
		got.peakMiB = g.PeakMiB()
		return errors.Join(crawlErr, watchErr)
	})

	got.summary = summary
	got.breaches = w.log.Check(w.terms(), sent)
	return got, err
}

// crawlThrough crawls with the row's client.
func (w *world) crawlThrough(ctx context.Context, authorities []byte, proxies ...*url.URL) (r result, err error) {
	if w.scrapy {
		r, err = w.crawlWithScrapy(ctx, proxies)
	} else {
		r = w.crawl(ctx, w.newClient(proxies, authorities))
	}

	if w.web != nil {
		var costliest string
		r.requests, costliest, r.highestCost = w.web.counts()
		r.highestMeanCost = w.web.highestMeanCost()
		harness.Note("%s: the costliest hopeless URL or host is %s", w.name, costliest)
	}
	return r, err
}

// crawl fetches each page, and prints the error of each lost page unless the row expects that failure.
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
				err := fetch(ctx, p)
				took := time.Since(sent)
				if w.timed && ctx.Err() != nil {
					return
				}

				if w.unexpected(err) {
					harness.Note("%s lost page %d (%d bytes) in %.1f s: %v", w.name, p.number, p.size, took.Seconds(), err)
				}
				mu.Lock()
				r.add(p, took, err)
				mu.Unlock()
			}
		})
	}
	running.Wait()

	r.unasked = max(0, w.pages-int(asked.Load()))
	if r.unasked > 0 && !w.timed {
		harness.Note("%s lost %d pages that it never asked for: %v", w.name, r.unasked, context.Cause(ctx))
	}

	r.took = time.Since(began)
	r.lost = w.pages - r.delivered
	r.requests = w.origin.requestCount()
	r.proxyBytes = w.upstream.Pool.SiteBytes()
	return r
}

// unexpected is false for the failures that a row causes on purpose, of which there are thousands.
func (r row) unexpected(err error) bool {
	switch {
	case errors.Is(err, errWrongBody):
		return true
	case errors.Is(err, errReplaced):
		return r.timeout >= patientTimeout
	case r.timed, r.urlsPerHost > 0:
		return false
	}
	return err != nil
}

func (r *result) add(p page, took time.Duration, err error) {
	if errors.Is(err, errReplaced) {
		r.replaced++
	}
	if errors.Is(err, errWrongBody) {
		r.wrong++
	}
	if err == nil {
		r.delivered++
		r.pageTime += took
		r.pageBytes += p.size
	}
}
