package pacing

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxImpatientCrawls bounds the crawls whose departures are remembered. One takes at most 2 KiB.
	maxImpatientCrawls = 2000
	// A departure after a turn is put down to the queue if the request has waited for more than leastWaitShare of its time.
	leastWaitShare = 0.1
	// cutPageFactor estimates the whole time of a page from the part for which its client has stayed.
	cutPageFactor = 2
	// loadPeriod is about how far back the advice to the user looks, and adviceMargin allows for a rate that varies.
	loadPeriod, adviceMargin = 4 * time.Minute, 2
)

// crawlKey names the requests of one principal for one site.
type crawlKey struct {
	site      blocks.Key
	principal string
}

func (r *Request) crawl() crawlKey { return crawlKey{r.Site, r.Principal} }

// departures has the crawls whose clients have recently left because of a queue.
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
	// turns counts from since. rate is in turns per second, as of the last departure, so that it does not fall once the crawl has ended.
	since       time.Time
	turns, rate float64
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

// add notes that the client of r has left, while so many requests of its crawl were waiting.
func (d *departures) add(r *Request, waiting int, now time.Time) {
	age := now.Sub(r.Received)
	if r.Received.IsZero() || age < tolerance { // a client that closes its sending half seems to leave at once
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

// addAfterTurn is like add, for a request that has had its turn at that time.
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

// candidate is the request that gets the next turn of its line.
type candidate struct {
	*ticket
	hasTimeLeft bool
}

// next chooses the request of ln for a turn after delay. That is the first one with time left, or else the newest.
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

// compare orders the lines of a site as next orders the requests of a line.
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

// report adds findings to r, within each principal's share of the room.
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

// finding tells the user what would work. A request waits for as long as the requests before it need for their turns.
func (c *impatientCrawl) finding(key crawlKey, now time.Time) (gatewayapi.Finding, bool) {
	t, found := c.usualTimeout()
	if !found || c.load.rate == 0 {
		return gatewayapi.Finding{}, false
	}
	page := c.timeForPage(t).Seconds()
	needed := max(float64(c.load.mostWaiting)/c.load.rate+page, t.longest.Seconds())
	// The connections whose pages are on their way do not wait.
	connections := min(c.load.rate*t.shortest.Seconds(), float64(c.load.mostWaiting)+c.load.rate*page)
	return gatewayapi.Finding{
		Namespace: key.site.Namespace, Host: c.host, Principal: key.principal, Conclusion: gatewayapi.ClientsLeave,
		For:               gatewayapi.MillisOf(now.Sub(t.first)),
		Timeout:           gatewayapi.MillisOf(t.shortest.Round(tolerance)),
		EnoughTimeout:     gatewayapi.MillisOf(time.Duration(adviceMargin*needed+1) * time.Second),
		EnoughConnections: max(int(connections/adviceMargin), 1),
	}, true
}
