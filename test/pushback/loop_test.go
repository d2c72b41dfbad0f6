package pushback_test

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

const (
	// longestCrawl is when the loop is stopped.
	longestCrawl = 30 * time.Minute
	// longestSilence is when the loop gives up a try.
	longestSilence = 10 * time.Second
)

// retryLoop is what a crawler's author writes. It takes the exits in turn, lets a rejected one sleep for Retry-After or for 1, 2, 4 … 60
// seconds, and puts the URL at the end of the queue. It gives up no URL. It uses a rotating endpoint as one exit for each client, and
// replaces the connections of such an exit after a failure. Other hosts than mainHost put no exit to sleep, and a hopeless page gets only
// the client's retries. The client's timeout applies to each try.
type retryLoop struct {
	*setup
	sites  *sites
	sender transport.Sender
	began  time.Time

	mu     sync.Mutex
	queue  []int
	exits  []*loopExit
	result result
	// failed counts the failed tries of each page.
	failed map[int]int
}

type loopExit struct {
	name string
	// wakes is when the exit's sleep ends, and level counts its sleeps in a row.
	wakes time.Time
	level int
	// generation separates new connections to a rotating endpoint from those that were given up.
	generation atomic.Int64
}

// crawlWithLoop ends when it has the wanted number of pages.
func crawlWithLoop(ctx context.Context, s *setup, wanted int) *result {
	l := &retryLoop{setup: s, sites: newSites(s), began: time.Now(), failed: map[int]int{}}
	l.result.deliveredAt = map[int]time.Duration{}
	l.sender = s.senderTo(l.sites)
	exits := s.members
	if s.rotates() {
		exits = s.clients
	}
	for n := range exits {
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
	l.result.requests = l.sites.requests
	return &l.result
}

func (l *retryLoop) nextPage(wanted int) (page int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 || l.result.delivered == wanted || time.Since(l.began) > cmp.Or(l.crawlTime, longestCrawl) {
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
	delivered, retryAfter := l.try(ctx, x, page)

	l.mu.Lock()
	defer l.mu.Unlock()
	if delivered {
		x.level = 0
		l.result.deliver(page, time.Since(l.began))
		return
	}
	l.failed[page]++
	if !l.hopeless[page] || l.failed[page] <= l.retries {
		l.queue = append(l.queue, page)
	}
	if l.rotates() {
		x.generation.Add(1)
	}
	if time.Until(x.wakes) > 0 || l.request(0, page).Host != mainHost {
		return
	}
	pause := min(60, 1<<min(x.level, 6))
	if retryAfter != "" {
		pause, _ = strconv.Atoi(retryAfter)
	}
	x.wakes = time.Now().Add(time.Duration(pause) * time.Second)
	x.level++
}

func (l *retryLoop) try(ctx context.Context, x *loopExit, page int) (delivered bool, retryAfter string) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(l.timeout, longestCrawl))
	defer cancel()
	user := &silenceTimeout{}
	route := transport.Route{Proxy: &proxyspec.Proxy{Host: x.name}, Owner: transport.Owner{Session: strconv.FormatInt(x.generation.Load(), 10)}, User: user}
	req := l.request(0, page)
	resp, fault := l.sender.RoundTrip(ctx, req, &transport.Attempt{Route: route, Reuse: true, ConnectTimeout: longestSilence})
	defer user.timer.Stop()
	if fault != nil {
		return false, ""
	}
	defer resp.Body.Close()
	if f := resp.Find("Retry-After"); f != nil {
		retryAfter = f.Value
	}
	err := l.readPage(req.Path, resp) // A rejection is read too, so that its connection stays open.
	return resp.Status == http.StatusOK && err == nil, retryAfter
}

// silenceTimeout is a transport.User that cuts a silent stream. It has only the methods that the simulated senders call.
type silenceTimeout struct {
	transport.User
	timer *time.Timer
}

func (s *silenceTimeout) Attach(stream transport.Stream) bool {
	s.timer = time.AfterFunc(longestSilence, stream.Cut)
	return true
}

func (s *silenceTimeout) Received() { s.timer.Reset(longestSilence) }

func (s *silenceTimeout) Detach(keep func()) bool {
	keep()
	return true
}
