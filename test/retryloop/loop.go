// Package retryloop is what a careful engineer writes to crawl without a gateway. The simulation,
// the benchmarks and make try compare the gateway with it.
//
// The loop uses the exits in round-robin order. After a failure, the page goes to the end of the
// queue, and the exit is in cooldown for Retry-After or for 1, 2, 4 … 60 seconds. Clients that wait
// for an exit resume one after the other. A try is abandoned after ten seconds without data. The
// loop replaces no exit.
//
// With a rotating endpoint, each client keeps one connection until a try fails. The next connection
// has another address, so the client retries at once. Cooldowns begin after twenty failures during
// which no client got a page, because the addresses are then unlikely to be the cause.
package retryloop

import (
	"context"
	"maps"
	"sync"
	"time"
)

// LongestSilence is how long a try may go without receiving anything.
const LongestSilence = 10 * time.Second

// Try is one request for a page through an exit. Both are numbered from 0.
type Try struct {
	Exit, Page int
	// Received must be called whenever a part of the response arrives.
	Received func()
}

// Outcome is how a try has ended.
type Outcome struct {
	// Arrived is true if the whole page was received.
	Arrived bool
	// Status is that of the response, if the caller knows it. 500 is blamed on the page, and starts
	// no cooldown.
	Status int
	// RetryAfter is the Retry-After header of a rejection. Only a number of seconds is understood.
	RetryAfter string
	// OtherHost says that the page is not on the crawl's main host, so that its failure starts no
	// cooldown.
	OtherHost bool
}

// Options describe a crawl.
type Options struct {
	// Each of the Clients has one request at a time.
	Clients, Exits, Pages int
	// Unobtainable is how many of the pages can never be fetched. The loop has finished when it has
	// the others.
	Unobtainable int
	// Fetch sends one request. It must return when ctx ends.
	Fetch func(ctx context.Context, try Try) Outcome
	// Reconnect is set only for a rotating endpoint, and closes an exit's connection. Each client
	// then has the exit with its own number, and Exits is ignored.
	Reconnect func(exit int)
	// GivesUp, unless it is nil, reports whether a page is dropped after so many failures.
	GivesUp func(page, failures int) bool
}

// Progress is how far a loop has come.
type Progress struct {
	// ArrivedAt has the time from the start until each page that has arrived.
	ArrivedAt map[int]time.Duration
	// Finished is true once every obtainable page has arrived.
	Finished bool
	// LastPage is the time from the start until the last page, and Idle is the time since then.
	LastPage, Idle time.Duration
	// PageTime is the time that the clients have spent on the pages that have arrived, including
	// failed tries and waits for an exit.
	PageTime time.Duration
}

// Loop is one crawl. It is safe for concurrent use.
type Loop struct {
	options Options
	began   time.Time
	exits   *exits

	mu       sync.Mutex
	queue    []page
	progress Progress
}

type page struct {
	number, failures int
	spent            time.Duration
}

// New returns a loop, and starts its clock.
func New(o Options) *Loop {
	l := &Loop{options: o, began: time.Now(), exits: newExits(o), progress: Progress{ArrivedAt: map[int]time.Duration{}}}
	for number := range o.Pages {
		l.queue = append(l.queue, page{number: number})
	}
	return l
}

// Run blocks until the loop has finished, no page is left or ctx ends.
func (l *Loop) Run(ctx context.Context) Progress {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var clients sync.WaitGroup
	for client := range l.options.Clients {
		clients.Go(func() {
			for p, ok := l.nextPage(); ok && ctx.Err() == nil; p, ok = l.nextPage() {
				if l.fetch(ctx, client, p) {
					stop()
				}
			}
		})
	}
	clients.Wait()
	return l.Progress()
}

// Progress returns a copy of the figures so far.
func (l *Loop) Progress() Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.progress
	p.ArrivedAt = maps.Clone(p.ArrivedAt)
	p.Idle = time.Since(l.began) - p.LastPage
	return p
}

// nextPage takes the next page from the queue. If the queue is empty, the client may end. A page
// that fails later is not stranded, because the client that requeues it is still running.
func (l *Loop) nextPage() (p page, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 {
		return page{}, false
	}

	p = l.queue[0]
	l.queue = l.queue[1:]
	return p, true
}

// fetch tries a page once, and reports whether that has finished the loop.
func (l *Loop) fetch(ctx context.Context, client int, p page) (finished bool) {
	began := time.Now()
	x := l.exits.await(ctx, client)
	if x == nil {
		return false
	}

	got := l.try(ctx, x.number, p.number)
	l.exits.record(x, got)
	p.spent += time.Since(began)
	if got.Arrived {
		return l.deliver(p)
	}

	if l.options.Reconnect != nil {
		l.options.Reconnect(x.number)
	}
	p.failures++
	if l.options.GivesUp == nil || !l.options.GivesUp(p.number, p.failures) {
		l.requeue(p)
	}
	return false
}

func (l *Loop) try(ctx context.Context, exit, page int) Outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(LongestSilence, cancel)
	defer silence.Stop()
	return l.options.Fetch(ctx, Try{Exit: exit, Page: page, Received: func() { silence.Reset(LongestSilence) }})
}

func (l *Loop) deliver(p page) (finished bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress.LastPage = time.Since(l.began)
	l.progress.ArrivedAt[p.number] = l.progress.LastPage
	l.progress.PageTime += p.spent
	l.progress.Finished = len(l.progress.ArrivedAt) >= l.options.Pages-l.options.Unobtainable
	return l.progress.Finished
}

func (l *Loop) requeue(p page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = append(l.queue, p)
}
