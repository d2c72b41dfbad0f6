package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	leaseRate   = 200                   // a second
	leaseEvery  = 50 * time.Millisecond // so ten are asked for at once
	crawlers    = 64
	scrapeEvery = 15 * time.Second
	listEvery   = 10 * time.Second
)

// load is what crawlers and Prometheus do all the while.
type load struct {
	cancel context.CancelFunc
	all    sync.WaitGroup
	began  time.Time
	// ready is how many Proxies the last scrape has shown as Ready.
	ready atomic.Int64

	mu     sync.Mutex
	took   []time.Duration
	status map[int]int
	// kept counts releases that failed.
	kept int
	// gets and failed count scrapes and lists.
	gets, failed int
}

func (w *world) load(ctx context.Context, o *operator) *load {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{cancel: cancel, began: time.Now(), status: map[int]int{}}
	due := make(chan time.Time, 10*leaseRate)
	for range crawlers {
		l.all.Go(func() { l.crawl(ctx, &crawler{address: o.api}, due) })
	}
	asked := 0
	l.every(ctx, leaseEvery, func() {
		// By the clock: a ticker drops ticks when the machine is busy, which is when the load matters.
		for now := time.Now(); asked < int(now.Sub(l.began).Seconds()*leaseRate); asked++ {
			select {
			case due <- now:
			default: // the rate of leases shows it
			}
		}
	})
	l.every(ctx, scrapeEvery, func() {
		_, rest, _ := bytes.Cut(l.asked(ctx, "http://"+o.metrics+"/metrics"), []byte(`proxy_operator_proxies{phase="Ready"}`))
		var ready float64
		if _, err := fmt.Fscan(bytes.NewReader(rest), &ready); err == nil {
			l.ready.Store(int64(ready))
		}
	})
	l.every(ctx, listEvery, func() { l.asked(ctx, "http://"+o.api+"/v1/proxies?healthy=true&limit=500") })
	return l
}

func (l *load) every(ctx context.Context, d time.Duration, f func()) {
	l.all.Go(func() {
		tick := time.NewTicker(d)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				f()
			}
		}
	})
}

// asked reads what is read now and then. That it fails while the operator starts is no surprise; later it would make the load
// another one, so it is told.
func (l *load) asked(ctx context.Context, url string) []byte {
	body, err := get(ctx, url)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gets++
	if err != nil && ctx.Err() == nil {
		l.failed++
	}
	return body
}

// crawl acquires and releases a lease for each time that it takes from due. A wait for a free crawler counts as latency.
func (l *load) crawl(ctx context.Context, c *crawler, due <-chan time.Time) {
	defer c.hangUp()
	for {
		select {
		case <-ctx.Done():
			return
		case began := <-due:
			id, status := c.acquire()
			took := time.Since(began)
			kept := status == http.StatusCreated && c.release(id) != http.StatusNoContent
			l.mu.Lock()
			l.status[status]++
			if status == http.StatusCreated {
				l.took = append(l.took, took)
			}
			if kept {
				l.kept++
			}
			l.mu.Unlock()
		}
	}
}

func (l *load) end() {
	l.cancel()
	l.all.Wait()
}
