package usage

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// pageMemory is how long an Activity remembers when a site last served a page.
	pageMemory = 24 * time.Hour
	// maxSiteRecords limits how many sites have a record of the pages that they have served. Beyond
	// it, the least recently used record is forgotten. A record takes about 400 bytes.
	maxSiteRecords = 10_000
	// maxExitRecords limits the records that count the pages which a site has served through one
	// exit. Beyond it, the least recently used record is forgotten. A record takes about 400 bytes.
	maxExitRecords = 20_000
	// maxBansKept is the maximum number of a site's recent bans that are included in
	// SitePages.PerBan, the median number of pages that an exit gets before it is banned.
	maxBansKept = 15
	// banSampleAge is how long a ban is included in SitePages.PerBan, the median number of pages
	// that an exit gets from a site before it is banned.
	banSampleAge = time.Hour
	// latePages allows for the delay with which gateways report. Pages that are reported for an
	// exit within latePages after its ban still count as served before the ban.
	latePages = 3 * time.Second
)

// SitePages is what an Activity remembers about a site's pages for longer than its window of recent
// traffic. A page is a request whose response a gateway has inspected and classified as ok.
type SitePages struct {
	// Last is when a gateway last reported a successfully fetched page of the site. It is zero if
	// no such page is remembered.
	Last time.Time
	// Through is the group that has got the last page. Its Requests count the pages that it has got in a row.
	Through GroupUse
	// PerBan is the median number of pages that a recently banned exit had delivered before its
	// ban. It is 0 if there are no such exits.
	PerBan int64
}

// pageKey identifies the counts of successfully fetched pages for one principal at one host, or for
// all principals if principal is empty. proxy is set only in the key of a single exit's counts.
type pageKey struct{ principal, host, proxy string }

type siteRecord struct {
	lastPage time.Time
	through  GroupUse
	// banned holds the records of the site's banned exits, with the oldest ban first.
	banned []*exitRecord
}

// exitRecord counts the pages that a site has served through one exit, from the first page until
// the site bans the exit.
type exitRecord struct {
	pages    int64
	bannedAt time.Time
}

// pageTable holds the counts of successfully fetched pages: a *siteRecord for each site, and an
// *exitRecord for each exit that is used for a site.
type pageTable struct {
	sites *lru.Cache
	exits *lru.Cache
	// keysOf maps each proxy to the keys of its records in the exits cache.
	keysOf map[string]sets.Set[pageKey]
}

func newPageTable() pageTable {
	keysOf := map[string]sets.Set[pageKey]{}
	unindex := func(removed lru.Key, _ any) {
		key, _ := removed.(pageKey)
		if keysOf[key.proxy].Delete(key).Len() == 0 {
			delete(keysOf, key.proxy)
		}
	}
	return pageTable{
		sites:  lru.New(maxSiteRecords),
		exits:  lru.NewWithEvictionFunc(maxExitRecords, unindex),
		keysOf: keysOf,
	}
}

// keepOnly drops the page counts of the exits whose proxies are not in the fleet. Past bans are not
// lost, because each siteRecord keeps its own references to the counts of its banned exits.
func (t pageTable) keepOnly(proxies *fleet.Store) {
	for proxy, keys := range t.keysOf {
		namespace, name, _ := strings.Cut(proxy, "/")
		if proxies.Get(types.NamespacedName{Namespace: namespace, Name: name}) != nil {
			continue
		}
		for key := range keys {
			t.exits.Remove(key)
		}
	}
}

// recordIn returns the record under key, or nil.
func recordIn[T any](records *lru.Cache, key pageKey) *T {
	value, _ := records.Get(key)
	record, _ := value.(*T)
	return record
}

// add counts, for principal, the successfully fetched pages and the bans in c, which holds the
// traffic to one host through one exit.
func (t pageTable) add(principal string, c *cell, now time.Time) {
	key := pageKey{principal: principal, host: c.host}
	// Look the site up even if the traffic has no pages, because the lookup marks the site's record
	// as recently used. The LRU cache therefore keeps a site that is still crawled but no longer
	// serves pages.
	site := recordIn[siteRecord](t.sites, key)
	if c.Results.OK <= 0 && c.Bans <= 0 {
		return
	}

	if site == nil {
		site = &siteRecord{}
		t.sites.Add(key, site)
	}

	if c.Results.OK > 0 {
		site.lastPage = now
		if site.through.Group != c.group {
			site.through = GroupUse{Group: c.group}
		}
		site.through.Tier, site.through.Rotating = c.tier, c.rotating
		site.through.Requests = plus(site.through.Requests, c.Results.OK)
	}
	if c.rotating || c.proxy == NoProxy { // a rotating proxy's pages come from many exits
		return
	}

	key.proxy = c.proxy
	exit := t.currentExit(key, now)
	exit.pages = plus(exit.pages, c.Results.OK)
	if c.Bans > 0 && exit.bannedAt.IsZero() {
		exit.bannedAt = now
		site.banned = append(site.banned, exit)
		site.banned = slices.Delete(site.banned, 0, max(len(site.banned)-maxBansKept, 0))
	}
}

// currentExit returns the record that now counts the pages which a site serves through an exit. An
// exit that is used again after its ban gets a new record.
func (t pageTable) currentExit(key pageKey, now time.Time) *exitRecord {
	exit := recordIn[exitRecord](t.exits, key)
	if exit == nil || !exit.bannedAt.IsZero() && now.Sub(exit.bannedAt) > latePages {
		exit = &exitRecord{}
		t.exits.Add(key, exit)
		if t.keysOf[key.proxy] == nil {
			t.keysOf[key.proxy] = sets.New[pageKey]()
		}
		t.keysOf[key.proxy].Insert(key)
	}
	return exit
}

// Pages returns the page statistics of principal at host, or those of all principals if principal
// is empty.
func (a *Activity) Pages(principal, host string) SitePages {
	a.mu.Lock()
	defer a.mu.Unlock()

	now := a.clock.Now()
	site := recordIn[siteRecord](a.pages.sites, pageKey{principal: principal, host: host})
	if site == nil || now.Sub(site.lastPage) > pageMemory {
		return SitePages{}
	}

	var counts []int64
	for _, exit := range site.banned {
		// An exit that delivered no pages was banned before it was used, so it does not show how
		// many pages the site allows.
		if exit.pages > 0 && now.Sub(exit.bannedAt) <= banSampleAge {
			counts = append(counts, exit.pages)
		}
	}

	pages := SitePages{Last: site.lastPage, Through: site.through}
	if len(counts) > 0 {
		slices.Sort(counts)
		pages.PerBan = counts[len(counts)/2]
	}
	return pages
}
