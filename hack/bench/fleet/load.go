package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	burstEvery  = 50 * time.Millisecond
	crawlers    = 64
	scrapeEvery = 15 * time.Second
	listEvery   = 10 * time.Second
	// leasesPerProxy is the number of leases that stay active, for each Proxy.
	leasesPerProxy = 2
	// One in every reportEvery short leases causes a short cooldown.
	reportEvery = 20
)

// The load is in proportion to the fleet: 200 leases and 100 tunnels a second for 10,000 Proxies.
func (o options) leaseRate() float64  { return float64(o.n) / 50 }
func (o options) tunnelRate() float64 { return float64(o.n) / 100 }

// load is the traffic of crawlers and Prometheus that continues throughout a run.
type load struct {
	ctx    context.Context //nolint:containedctx // the load lasts as long as it does
	cancel context.CancelFunc
	all    sync.WaitGroup
	// ready is how many Proxies the last scrape has shown as Ready.
	ready   atomic.Int64
	granted atomic.Int64
	// leases has the short leases, and the failures of scrapes and lists. Failures are expected
	// until the fleet is Ready.
	leases results
}

func (w *world) startLoad(ctx context.Context, o *operator) *load {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{ctx: ctx, cancel: cancel}
	w.OnClose(func() error { l.end(); return nil })

	due := make(chan time.Time, int(10*w.leaseRate())+1)
	for range crawlers {
		l.all.Go(func() { l.crawl(ctx, &crawler{address: w.api}, due) })
	}
	l.atRate(w.leaseRate(), func(context.Context, int) {
		select {
		case due <- time.Now():
		default: // fleet_leases_percent shows the dropped leases.
		}
	})

	l.every(ctx, scrapeEvery, func() {
		_, rest, _ := bytes.Cut(l.read(ctx, "http://"+o.metrics+"/metrics"), []byte(`proxy_operator_proxies{phase="Ready"}`))
		var ready float64
		if _, err := fmt.Fscan(bytes.NewReader(rest), &ready); err == nil {
			l.ready.Store(int64(ready))
		}
	})
	l.every(ctx, listEvery, func() { l.read(ctx, "http://"+w.api+"/v1/proxies?healthy=true&limit=500") })
	return l
}

// atRate calls f rate times a second, in bursts. It computes the due calls from the clock, because
// a ticker drops ticks when the machine is busy.
func (l *load) atRate(rate float64, f func(ctx context.Context, i int)) {
	began, i := time.Now(), 0
	l.every(l.ctx, burstEvery, func() {
		for due := int(time.Since(began).Seconds() * rate); i < due; i++ {
			f(l.ctx, i)
		}
	})
}

// fill acquires the leases and starts the cooldowns that last for the rest of the run. Each
// cooldown is for a different pair of proxy and site.
func (w *world) fill(ctx context.Context) error {
	return harness.Each(ctx, crawlers, crawlers, func(first int) (err error) {
		c := &crawler{address: w.api}
		defer c.disconnect()
		for i := first; i < leasesPerProxy*w.n && err == nil; i += crawlers {
			err = c.acquire(ctx, countries()[i/leasesPerProxy%len(countries())], fmt.Sprintf("www.site-%d.example", i%101), time.Hour)
			if err == nil && i%leasesPerProxy == 0 {
				err = c.ban(ctx, time.Hour)
			}
		}
		return err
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

func (l *load) read(ctx context.Context, url string) []byte {
	body, err := harness.Get(ctx, url)
	if err != nil {
		l.leases.add(0, err)
	}
	return body
}

// crawl acquires and releases a lease for each time that it takes from due. A wait for a free
// crawler counts as latency.
func (l *load) crawl(ctx context.Context, c *crawler, due <-chan time.Time) {
	defer c.disconnect()
	for {
		select {
		case <-ctx.Done():
			return
		case began := <-due:
			err := c.acquire(ctx, "de", "shop.example", time.Minute)
			took := time.Since(began)
			if err == nil && l.granted.Add(1)%reportEvery == 0 {
				err = c.ban(ctx, time.Minute)
			}
			if err == nil {
				err = c.release(ctx)
			}
			l.leases.add(took, err)
		}
	}
}

func (l *load) end() {
	l.cancel()
	l.all.Wait()
}
