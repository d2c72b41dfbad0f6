package breadth

import "time"

// otherWorkTime is how long a crawler counts as having other work after another site has served it
// a page.
const otherWorkTime = time.Minute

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
	if w.site != site {
		w.other = w.last
	}
	t.work[principal] = work{site: site, last: now, other: w.other}
}

// HasOtherWork reports whether a site other than the given site has recently served principal. If
// so, the principal's connections should not wait long for the given site. It does not matter
// whether the crawl is broad: two sites are enough to have other work, and both are still worth the
// full effort.
func (t *Table) HasOtherWork(principal, site string, now time.Time) bool {
	w := t.work[principal]
	if w.site != site {
		return now.Sub(w.last) <= otherWorkTime
	}
	return now.Sub(w.other) <= otherWorkTime
}
