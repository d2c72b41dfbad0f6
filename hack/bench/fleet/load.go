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
	burstEvery  = 50 * time.Millisecond
	crawlers    = 64
	scrapeEvery = 15 * time.Second
	listEvery   = 10 * time.Second
	// leasesPerProxy is the number of leases that stay active, for each Proxy.
	leasesPerProxy = 2
	// reportEvery is the number of short leases for each one that causes a short cooldown.
	reportEvery = 20
)

// The load is in proportion to the fleet: 200 leases and 100 tunnels a second for 10,000 Proxies.
func (o options) leaseRate() float64  { return float64(o.n) / 50 }
func (o options) tunnelRate() float64 { return float64(o.n) / 100 }

// load is what crawlers and Prometheus do all the while.
type load struct {
	ctx    context.Context //nolint:containedctx // the load lasts as long as it does
	cancel context.CancelFunc
	rate   float64
	all    sync.WaitGroup
	began  time.Time
	// ready is how many Proxies the last scrape has shown as Ready.
	ready   atomic.Int64
	granted atomic.Int64

	mu     sync.Mutex
	took   []time.Duration
	status map[int]int
	// kept counts the leases whose report or release failed.
	kept int
	// gets and failed count scrapes and lists.
	gets, failed int
}

func (w *world) load(ctx context.Context, o *operator) *load {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{ctx: ctx, cancel: cancel, rate: w.leaseRate(), began: time.Now(), status: map[int]int{}}
	due := make(chan time.Time, int(10*l.rate)+1)
	for range crawlers {
		l.all.Go(func() { l.crawl(ctx, &crawler{address: o.api}, due) })
	}
	l.atRate(l.rate, func(context.Context, int) {
		select {
		case due <- time.Now():
		default: // the rate of leases shows it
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

// atRate calls f so many times a second, in bursts. It goes by the clock, because a ticker drops ticks when the machine is busy.
func (l *load) atRate(rate float64, f func(ctx context.Context, i int)) {
	began, i := time.Now(), 0
	l.every(l.ctx, burstEvery, func() {
		for due := int(time.Since(began).Seconds() * rate); i < due; i++ {
			f(l.ctx, i)
		}
	})
}

// fill takes the leases and starts the cooldowns that last for the rest of the run. Each cooldown is for another pair of proxy and site.
func (w *world) fill() error {
	return each(crawlers, crawlers, func(first int) error {
		c := &crawler{address: w.api}
		defer c.hangUp()
		for i := first; i < leasesPerProxy*w.n; i += crawlers {
			id, status := c.acquire(countries()[i/leasesPerProxy%len(countries())], fmt.Sprintf("www.site-%d.example", i%101), time.Hour)
			if status != http.StatusCreated {
				return fmt.Errorf("a lease request got the status %d: %s", status, &c.body)
			}
			if i%leasesPerProxy == 0 && c.ban(id, time.Hour) != http.StatusNoContent {
				return fmt.Errorf("a report failed: %s", &c.body)
			}
		}
		return nil
	})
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
			id, status := c.acquire("de", "shop.example", time.Minute)
			took := time.Since(began)
			kept := status == http.StatusCreated && l.granted.Add(1)%reportEvery == 0 && c.ban(id, time.Minute) != http.StatusNoContent
			kept = status == http.StatusCreated && c.release(id) != http.StatusNoContent || kept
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
