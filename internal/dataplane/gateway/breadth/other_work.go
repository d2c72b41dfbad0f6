package breadth

import (
	"maps"
	"strings"
	"time"
)

const (
	// otherWorkTime is how long a crawler counts as having other work after another site has served
	// it a page.
	otherWorkTime = time.Minute
	// crawledBefore is how long before an outage a site must have served a principal for the outage
	// to have interrupted its crawl.
	crawledBefore = 10 * time.Minute
	// longestInterruption is for how long a crawl counts as interrupted. The site may then be gone
	// for good.
	longestInterruption = time.Hour
	// pageMemory is for how long the time of a site's last page can matter.
	pageMemory = crawledBefore + longestInterruption
)

type siteKey struct {
	principal string
	site      string
}

// work records which sites have most recently served pages to one principal.
type work struct {
	// site is the key of the site that served the last page.
	site string
	// last is when the principal's latest page was served.
	last time.Time
	// other is when a page was last served by any site other than the site that served the latest page.
	other time.Time
}

// AddWork notes that the site with that key has served a page to principal.
func (t *Table) AddWork(principal, site string, now time.Time) {
	if t.work == nil {
		t.work = map[string]work{}
	}

	w := t.work[principal]
	if w.site != site && w.site != "" {
		w.other = w.last
		t.lastPages.Put(principal, siteKey{principal, strings.Clone(w.site)}, w.last, 1)
		t.lastPages.Trim(principal, maxHosts)
	}
	t.work[principal] = work{site: site, last: now, other: w.other}
}

// HasOtherWork reports whether a site other than the given site has recently served principal. If
// so, the principal's connections should not wait long for the given site. It does not matter
// whether the crawl is broad: two sites are enough to have other work, and both are still worth the
// full effort.
func (t *Table) HasOtherWork(principal, site string, now time.Time) bool {
	return now.Sub(t.lastPageElsewhere(principal, site)) <= otherWorkTime
}

// CrawlsOtherSites is HasOtherWork with a longer memory, for a crawler whose connections may all
// have been waiting for the given site since.
func (t *Table) CrawlsOtherSites(principal, site string, now time.Time) bool {
	return now.Sub(t.lastPageElsewhere(principal, site)) <= crawledBefore
}

// lastPageElsewhere returns when a site other than the given site last served principal, or zero.
func (t *Table) lastPageElsewhere(principal, site string) time.Time {
	w := t.work[principal]
	if w.site != site {
		return w.last
	}
	return w.other
}

// IsInterrupted reports whether an outage of site, which began at the time down, has interrupted a
// crawl of principal, and may still end soon.
func (t *Table) IsInterrupted(principal, site string, down, now time.Time) bool {
	w := t.work[principal]
	lastPage := w.last
	if w.site != site {
		lastPage = t.lastPages.Get(siteKey{principal, site})
	}
	return down.Sub(lastPage) <= crawledBefore && now.Sub(down) < longestInterruption
}

func (t *Table) sweepWork(now time.Time) {
	maps.DeleteFunc(t.work, func(_ string, w work) bool { return now.Sub(w.last) > pageMemory })
	for key, lastPage := range t.lastPages.All() {
		if now.Sub(lastPage) > pageMemory {
			t.lastPages.Delete(key)
		}
	}
}
