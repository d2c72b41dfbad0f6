// Package recall applies what the operator remembers of earlier crawls to the start of the next one.
// It does no I/O, and its caller guards a Table.
package recall

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
)

const (
	// retryInterval is how often one more of the exits that an earlier crawl found refused returns to
	// normal use, so that the end of the bans is noticed.
	retryInterval = 15 * time.Second
	// returnsPerPage is how many more of those exits return for each that the site serves. After a
	// few round trips, a crawl therefore has all its exits if the bans have ended.
	returnsPerPage = 2
)

// Table has the operator's memory. The zero value remembers nothing.
type Table struct {
	crawls map[gatewayapi.Crawl]*crawl
	// refusedAt has, by namespace and then by site, the principals for which an exit was refused there.
	refusedAt map[string]map[string][]string
}

type crawl struct {
	remembered gatewayapi.SiteMemory
	// refused has the place of each exit in remembered.Refused.
	refused map[string]int
	// began is the time of the first request of the present crawl, and last that of its latest.
	began, last time.Time
	// places has the place of each exit in the order in which they return. It has only the exits
	// that were remembered when the crawl began, because the crawl has its own evidence about later
	// refusals.
	places map[string]int
	// served counts the exits that have left places, because the site has served them.
	served int
	// awaitsRejection says that the crawl has begun with a remembered rate, and has met no limit since.
	awaitsRejection bool
}

// IsEmpty reports whether nothing is remembered.
func (t *Table) IsEmpty() bool { return len(t.crawls) == 0 }

// Set replaces the memory. Outside a snapshot, a new entry comes from a crawl that is under way.
func (t *Table) Set(m *gatewayapi.Memory, isSnapshot bool, now time.Time) {
	next := make(map[gatewayapi.Crawl]*crawl, len(m.Sites))
	t.refusedAt = map[string]map[string][]string{}
	for _, site := range m.Sites {
		c := t.crawls[site.Crawl]
		switch {
		case c != nil:
		case isSnapshot:
			c = &crawl{}
		default:
			c = &crawl{last: now}
		}
		c.remember(site)
		next[site.Crawl] = c
		if len(site.Refused) > 0 {
			t.addRefusal(site.Crawl)
		}
	}
	t.crawls = next
}

func (t *Table) addRefusal(c gatewayapi.Crawl) {
	if t.refusedAt[c.Namespace] == nil {
		t.refusedAt[c.Namespace] = map[string][]string{}
	}
	t.refusedAt[c.Namespace][c.Site] = append(t.refusedAt[c.Namespace][c.Site], c.Principal)
}

// remember also drops the exits that the operator has forgotten from the present crawl.
func (c *crawl) remember(site gatewayapi.SiteMemory) {
	c.remembered, c.refused = site, make(map[string]int, len(site.Refused))
	for place, id := range site.Refused {
		c.refused[id] = place
	}
	maps.DeleteFunc(c.places, func(id string, _ int) bool {
		_, isRemembered := c.refused[id]
		return !isRemembered
	})
}

// Principals returns those for which a site has refused an exit. siteIn gives its key in a namespace.
func (t *Table) Principals(siteIn func(namespace string) string) map[string]bool {
	principals := map[string]bool{}
	for namespace, bySite := range t.refusedAt {
		for _, principal := range bySite[siteIn(namespace)] {
			principals[principal] = true
		}
	}
	return principals
}

// Request notes a request. If that begins a crawl, it returns the remembered rate, which can be nil.
func (t *Table) Request(key gatewayapi.Crawl, now time.Time) *gatewayapi.LearnedRate {
	c := t.crawls[key]
	if c == nil {
		return nil
	}
	if now.Sub(c.last) < pace.CrawlGap {
		c.last = now
		return nil
	}

	*c = crawl{remembered: c.remembered, refused: c.refused, began: now, last: now, places: maps.Clone(c.refused)}
	c.awaitsRejection = c.remembered.Rate != nil
	return c.remembered.Rate
}

// Rejected notes the rejection of an exit that has worked, and reports whether it is the first in a
// crawl that has begun with a remembered rate.
func (t *Table) Rejected(key gatewayapi.Crawl) (isFirst bool) {
	if c := t.crawls[key]; c != nil {
		isFirst, c.awaitsRejection = c.awaitsRejection, false
	}
	return isFirst
}

// TriesLast reports whether the proxy with that ID should take a request only if no other can.
func (t *Table) TriesLast(key gatewayapi.Crawl, id string, now time.Time) bool {
	c := t.crawls[key]
	if c == nil {
		return false
	}
	place, wasRefused := c.places[id]
	return wasRefused && place >= int(now.Sub(c.began)/retryInterval)+returnsPerPage*c.served
}

// WouldTryLast is TriesLast for a request that is not made, and that may begin a crawl.
func (t *Table) WouldTryLast(key gatewayapi.Crawl, id string, now time.Time) bool {
	if c := t.crawls[key]; c != nil && now.Sub(c.last) >= pace.CrawlGap {
		_, wasRefused := c.refused[id]
		return wasRefused
	}
	return t.TriesLast(key, id, now)
}

// AwaitsPage reports whether an earlier crawl has found the proxy with that ID refused, and the present
// crawl has got no page through it.
func (t *Table) AwaitsPage(key gatewayapi.Crawl, id string) (awaits bool) {
	if c := t.crawls[key]; c != nil {
		_, awaits = c.places[id]
	}
	return awaits
}

// Served notes a page through the proxy with that ID, and reports whether an earlier crawl had found
// it refused.
func (t *Table) Served(key gatewayapi.Crawl, id string) (wasRefused bool) {
	c := t.crawls[key]
	if c == nil {
		return false
	}
	if _, wasRefused = c.places[id]; wasRefused {
		delete(c.places, id)
		c.served++
	}
	return wasRefused
}
