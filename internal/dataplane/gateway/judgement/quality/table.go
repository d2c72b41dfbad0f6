package quality

import (
	"maps"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxTableBytes bounds the estimated memory for the sites of a Table.
	maxTableBytes = 4 << 20
	// siteBytes is the estimated memory of one site, without its exits.
	siteBytes = 1024
	// exitBytes is the estimated memory for each exit of a site.
	exitBytes = 192
	// memory is how long a record or a conclusion lasts without new evidence.
	memory = 10 * time.Minute
)

// Key identifies the record of a site for the exits of one tier. Each tier has its own record,
// because tiers differ in speed. The field Site is a site.Site.Key.
type Key struct {
	Namespace string
	Site      string
	Tier      policy.Tier
	// Vendor is the ID of a rotating proxy, whose exits are compared only with each other. It is
	// empty for fixed proxies.
	Vendor string
}

// Site holds the speeds and failures of the tries to one site through the exits of one tier, as
// identified by a Key.
type Site struct {
	// Speeds compares the exits by the requests that may use any exit, because all exits then get
	// similar pages.
	Speeds Speeds
	// BoundSpeeds compares the exits by the requests of sessions and logins. Each session or login
	// has its own pages, which may be heavy, so BoundSpeeds only guides the choice of an exit for a
	// new session.
	BoundSpeeds  Speeds
	AddressLimit AddressLimit

	// recent has the latest results of the tries through all proxies.
	recent results
	// byProxy has the latest results of each proxy that has failed lately, by the proxy's ID.
	byProxy map[string]*results
	// waits has, for recent normal responses, the seconds until the head arrived.
	waits window
	// totals has the seconds that recent tries with a normal response have taken as a whole.
	totals window
	// rates has the bytes per second of recent bodies.
	rates   window
	seconds secondTries
	// seen is when the record was last used for a request.
	seen time.Time
	// responded is when the site last gave a normal response. Rejections do not count.
	responded time.Time
}

// Group is what is known about the proxies of one pool, list or vendor, whatever the site.
type Group struct {
	rotationBudgets map[Occasion]*RotationBudget
	// usual counts the tries and the ordinary failures in each step, which gives the group's usual
	// failure rates.
	usual [steps]share
	// connects has the seconds that recent connections have taken to open.
	connects window
	seen     time.Time
}

// Table has the records that were used recently. When it is full, the principal that has added the
// most sites loses its least recently used sites. The zero value is empty.
type Table struct {
	sites   fair.LRU[Key, *Site]
	groups  map[string]*Group
	budgets map[string]*Budget
}

// Find returns the record of a site, or nil.
func (t *Table) Find(key Key) *Site { return t.sites.Get(key) }

// Site returns the record of a site for a request of principal, and adds it if it is new.
func (t *Table) Site(key Key, principal string, now time.Time) *Site {
	for t.sites.Size() > maxTableBytes {
		t.sites.Delete(t.sites.Oldest(t.sites.Largest(principal)))
	}
	s := t.sites.Get(key)
	if s == nil {
		key.Site = strings.Clone(key.Site)
		s = &Site{}
	}

	s.seen = now
	t.sites.Put(principal, key, s, siteBytes+exitBytes*(len(s.byProxy)+len(s.Speeds.byExit)+len(s.BoundSpeeds.byExit)))
	return s
}

// Group returns the record of a group of proxies (a pool, list or vendor), and adds it if it is new.
func (t *Table) Group(name string, now time.Time) *Group {
	g := open(&t.groups, name)
	g.seen = now
	return g
}

// Budget returns the budget of a principal for second tries.
func (t *Table) Budget(principal string) *Budget { return open(&t.budgets, principal) }

// open returns the record with that key, and adds it if it is new.
func open[K comparable, T any](records *map[K]*T, key K) *T {
	record := (*records)[key]
	if record != nil {
		return record
	}
	if *records == nil {
		*records = map[K]*T{}
	}

	record = new(T)
	(*records)[key] = record
	return record
}

// Sweep forgets what has not been used for a long time. It takes time in proportion to the table.
func (t *Table) Sweep(now time.Time) {
	old := now.Add(-memory)
	maps.DeleteFunc(t.groups, func(_ string, g *Group) bool { return g.seen.Before(old) })
	maps.DeleteFunc(t.budgets, func(_ string, b *Budget) bool { return b.spent == 0 })
	for key, s := range t.sites.All() {
		if s.seen.Before(old) {
			t.sites.Delete(key)
		}
		s.Speeds.forgetBefore(old)
		s.BoundSpeeds.forgetBefore(old)
	}
}
