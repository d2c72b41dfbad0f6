package pacing

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxImpatientCrawls limits the number of crawls for which departures (clients that disconnect
	// while they wait) are remembered. Each crawl takes at most 2 KiB.
	maxImpatientCrawls = 2000
	// If a client disconnects after its request has left the pacing queue, the queue is taken to be the
	// cause only if the request has spent more than leastWaitShare of its total time in the queue.
	leastWaitShare = 0.1
	// cutPageFactor estimates how long a page would have taken if its client had not disconnected: the
	// time from when the request could be sent until the disconnection is multiplied by this factor.
	cutPageFactor = 2
	// loadPeriod is roughly the period over which a queue's load is measured for the advice to the
	// user.
	loadPeriod = 4 * time.Minute
	// adviceMargin is the safety factor in the advised timeout and number of connections. It allows
	// for a rate that varies.
	adviceMargin = 2
)

// crawlKey identifies a crawl, which consists of the requests of one principal for one site.
type crawlKey struct {
	site      blocks.Key
	principal string
}

func (r *Request) crawl() crawlKey { return crawlKey{r.Site, r.Principal} }

// departures tracks the crawls whose clients have recently disconnected because they waited too
// long in a queue.
type departures struct {
	crawls fair.LRU[crawlKey, *impatientCrawl]
}

type impatientCrawl struct {
	patience
	host string
	load load
}

// load is how long the queue of a crawl is, and how fast it moves.
type load struct {
	// since is the start of the period in which the field turns counts the requests that were let go.
	since time.Time
	// turns counts the crawl's queued requests that were let go in the period that starts at the
	// field since.
	turns float64
	// rate is how many of the crawl's queued requests were let go per second at the time when a
	// client last disconnected. It is not updated in between, so that it does not fall once the
	// crawl has ended.
	rate        float64
	mostWaiting int
}

func (l *load) measure(waiting int, now time.Time) {
	elapsed := now.Sub(l.since)
	if elapsed > tolerance {
		l.rate = l.turns / elapsed.Seconds()
	}

	if elapsed > loadPeriod {
		l.since = l.since.Add(elapsed / 2)
		l.turns /= 2
		l.mostWaiting /= 2
	}
	l.mostWaiting = max(l.mostWaiting, waiting)
}

// add records that the client of r has disconnected. waiting is how many requests of the same crawl
// were queued at that moment.
func (d *departures) add(r *Request, waiting int, now time.Time) {
	age := now.Sub(r.Received)
	if r.Received.IsZero() || age < tolerance {
		// The disconnection is ignored, because a client that closes only the sending half of its
		// connection also seems to disconnect at once.
		return
	}

	c := d.crawls.Get(r.crawl())
	if c == nil {
		c = &impatientCrawl{load: load{since: now}}
	}
	c.host = r.Host
	c.addDeparture(age, now)
	c.load.measure(waiting, now)
	d.crawls.Put(r.Principal, r.crawl(), c, 1)
	if d.crawls.Size() > maxImpatientCrawls {
		d.crawls.Delete(d.crawls.Oldest(d.crawls.Largest(r.Principal)))
	}
}

// addAfterTurn is like add, for a request whose client has disconnected after the request had left
// the queue to be sent. turn is when it was allowed to be sent.
func (d *departures) addAfterTurn(r *Request, turn time.Time, waiting int, now time.Time) {
	if turn.Sub(r.Arrived).Seconds() > leastWaitShare*now.Sub(r.Received).Seconds() {
		d.add(r, waiting, now)
		d.addPage(r, cutPageFactor*now.Sub(turn))
	}
}

func (d *departures) addPage(r *Request, took time.Duration) {
	if c := d.crawls.Get(r.crawl()); c != nil {
		c.addPageTime(took)
	}
}

func (d *departures) addTurn(r *Request) {
	if c := d.crawls.Get(r.crawl()); c != nil {
		c.load.turns++
	}
}

// candidate is the request that is sent next from its queue.
type candidate struct {
	*ticket
	hasTimeLeft bool
}

// next chooses the request in the queue ln that may be sent after delay. It chooses the first
// request whose page can still arrive before its client times out. If there is no such request, it
// chooses the newest.
func (d *departures) next(ln *line, delay time.Duration, now time.Time) candidate {
	newest := ln.first()
	c := d.crawls.Get(newest.crawl())
	for e := ln.tickets.Front(); e != nil; e = e.Next() {
		k := ticketOf(e)
		if c == nil || c.hasTimeLeft(now.Sub(k.Received), delay) {
			return candidate{k, true}
		}
		if k.Received.After(newest.Received) {
			newest = k
		}
	}
	return candidate{newest, false}
}

// compare orders the queues of a site by the request that each would send next, with the rule that
// departures.next uses within a queue: requests with enough time left before their client's timeout
// come first, the oldest first, and the other requests follow, the newest first.
func (c candidate) compare(other candidate) int {
	switch {
	case c.hasTimeLeft && other.hasTimeLeft:
		return c.since().Compare(other.since())
	case c.hasTimeLeft:
		return -1
	case other.hasTimeLeft:
		return 1
	}
	return other.Received.Compare(c.Received)
}

func (d *departures) expire(now time.Time) {
	for key, c := range d.crawls.All() {
		c.expire(now)
		if len(c.timeouts) == 0 {
			d.crawls.Delete(key)
		}
	}
}

// report adds the crawls' findings to r. Each principal gets only its fair share of the findings
// that a report can hold.
func (d *departures) report(r *gatewayapi.Report, shared bool, now time.Time) {
	var counts fair.Counts
	for i := range r.Findings {
		counts.Add(r.Findings[i].Principal, 1)
	}

	for key, c := range d.crawls.All() {
		if f, found := c.finding(key, now); found && counts.Take(key.principal, gatewayapi.MaxFindings, shared) {
			r.Findings = append(r.Findings, f)
		}
	}
}

// finding returns advice for the user: a client timeout and a number of connections with which the
// crawl would not time out. It assumes that a request waits for as long as the requests ahead of it
// need to get their turns.
func (c *impatientCrawl) finding(key crawlKey, now time.Time) (gatewayapi.Finding, bool) {
	t, found := c.usualTimeout()
	if !found || c.load.rate == 0 {
		return gatewayapi.Finding{}, false
	}

	page := c.timeForPage(t).Seconds()
	needed := max(float64(c.load.mostWaiting)/c.load.rate+page, t.longest.Seconds())

	// Connections whose pages are already being fetched are not in the queue, so they are added to
	// the number of waiting requests.
	connections := min(c.load.rate*t.shortest.Seconds(), float64(c.load.mostWaiting)+c.load.rate*page)
	return gatewayapi.Finding{
		Namespace: key.site.Namespace, Host: c.host, Principal: key.principal, Conclusion: gatewayapi.ClientsLeave,
		For:               gatewayapi.MillisOf(now.Sub(t.first)),
		Timeout:           gatewayapi.MillisOf(t.shortest.Round(tolerance)),
		EnoughTimeout:     gatewayapi.MillisOf(time.Duration(adviceMargin*needed+1) * time.Second),
		EnoughConnections: max(int(connections/adviceMargin), 1),
	}, true
}
