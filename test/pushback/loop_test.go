package pushback_test

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

// longestCrawl is when the loop is stopped.
const longestCrawl = 30 * time.Minute

// retryLoop is what a crawler's author writes. It takes the exits in turn, lets a rejected one sleep for Retry-After or for 1, 2, 4 … 60
// seconds, and puts the URL at the end of the queue. It gives up no URL.
type retryLoop struct {
	*setup
	sites *sites
	began time.Time

	mu     sync.Mutex
	queue  []int
	exits  []*loopExit
	result result
}

type loopExit struct {
	name string
	// wakes is when the exit's sleep ends, and level counts its sleeps in a row.
	wakes time.Time
	level int
}

// crawlWithLoop ends when it has the wanted number of pages.
func crawlWithLoop(ctx context.Context, s *setup, wanted int) *result {
	l := &retryLoop{setup: s, sites: newSites(s), began: time.Now()}
	for n := range s.members {
		l.exits = append(l.exits, &loopExit{name: member(n)})
	}
	for page := range s.pages {
		l.queue = append(l.queue, page)
	}
	var clients sync.WaitGroup
	for range s.clients {
		clients.Go(func() {
			for page, ok := l.nextPage(wanted); ok; page, ok = l.nextPage(wanted) {
				l.fetch(ctx, page)
			}
		})
	}
	clients.Wait()
	l.result.took = time.Since(l.began)
	l.result.rejected = l.sites.rejected
	return &l.result
}

func (l *retryLoop) nextPage(wanted int) (page int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 || l.result.delivered == wanted || time.Since(l.began) > longestCrawl {
		return 0, false
	}
	page, l.queue = l.queue[0], l.queue[1:]
	return page, true
}

// nextExit returns an exit that is awake, or else nil and the time until one wakes.
func (l *retryLoop) nextExit() (*loopExit, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	soonest := time.Hour
	for i, x := range l.exits {
		if time.Until(x.wakes) <= 0 {
			l.exits = append(slices.Delete(l.exits, i, i+1), x)
			return x, 0
		}
		soonest = min(soonest, time.Until(x.wakes))
	}
	return nil, soonest
}

func (l *retryLoop) fetch(ctx context.Context, page int) {
	x, wait := l.nextExit()
	for x == nil {
		sleep(ctx, wait)
		x, wait = l.nextExit()
	}
	attempt := &transport.Attempt{Route: transport.Route{Proxy: &proxyspec.Proxy{Host: x.name}, User: unmetered{}}}
	resp, fault := l.sites.RoundTrip(ctx, l.request(page), attempt)

	l.mu.Lock()
	defer l.mu.Unlock()
	if fault == nil && resp.Status == http.StatusOK {
		x.level = 0
		l.result.delivered++
		l.result.lastPage = time.Since(l.began)
		return
	}
	l.queue = append(l.queue, page)
	if time.Until(x.wakes) > 0 {
		return
	}
	pause := min(60, 1<<min(x.level, 6))
	if fault == nil && resp.Find("Retry-After") != nil {
		pause, _ = strconv.Atoi(resp.Find("Retry-After").Value)
	}
	x.wakes = time.Now().Add(time.Duration(pause) * time.Second)
	x.level++
}

// unmetered is a transport.User with only the methods that sites calls.
type unmetered struct{ transport.User }

func (unmetered) Attach(transport.Stream) bool { return true }
func (unmetered) Received()                    {}
