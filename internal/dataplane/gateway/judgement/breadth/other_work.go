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
	// listPages is how many pages in a row other sites must have served to show that a crawl has a list
	// of several sites. A login elsewhere has fewer.
	listPages = 20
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
	// turn is the start of that site's turn, as in siteWork.
	turn time.Time
	// recent is a ring of the times of the latest pages. The oldest time is at the index next.
	recent [listPages]time.Time
	next   int
	// other is when a page was last served by any site other than the site that served the latest page.
	other time.Time
}

// siteWork records when one site has served one principal.
type siteWork struct {
	last time.Time
	// turn is when the listPages pages began that other sites served in a row before the crawl last
	// turned to this site, or zero. Other hosts that only have the images of this site, or that store
	// the results, take no such turns.
	turn time.Time
}

// AddWork notes that the site with that key has served a page to principal.
func (t *Table) AddWork(principal, site string, now time.Time) {
	if t.work == nil {
		t.work = map[string]work{}
	}

	w := t.work[principal]
	if w.site != site {
		own := t.workAt(principal, site)
		if w.site != "" {
			t.lastPages.Put(principal, siteKey{principal, strings.Clone(w.site)}, siteWork{w.last, w.turn}, 1)
			t.lastPages.Trim(principal, maxHosts)
		}
		if oldest := w.recent[w.next]; oldest.After(own.last) {
			own.turn = oldest
		}
		w.site, w.other, w.turn = site, w.last, own.turn
	}

	w.last, w.recent[w.next] = now, now
	w.next = (w.next + 1) % listPages
	t.work[principal] = w
}

func (t *Table) workAt(principal, site string) siteWork {
	if w := t.work[principal]; w.site == site {
		return siteWork{w.last, w.turn}
	}
	return t.lastPages.Get(siteKey{principal, site})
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
// crawl of principal, and may still end soon. A crawl that has just turned to site from other sites is
// not interrupted, because its list probably goes on to further sites.
func (t *Table) IsInterrupted(principal, site string, down, now time.Time) bool {
	own := t.workAt(principal, site)
	return down.Sub(own.last) <= crawledBefore && down.Sub(own.turn) > otherWorkTime && now.Sub(down) < longestInterruption
}

func (t *Table) sweepWork(now time.Time) {
	maps.DeleteFunc(t.work, func(_ string, w work) bool { return now.Sub(w.last) > pageMemory })
	for key, own := range t.lastPages.All() {
		if now.Sub(own.last) > pageMemory {
			t.lastPages.Delete(key)
		}
	}
}
