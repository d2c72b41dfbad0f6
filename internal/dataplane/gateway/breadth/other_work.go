package breadth

import "time"

// otherWorkTime is for how long a page of another site shows that a crawler has other work.
const otherWorkTime = time.Minute

// work has the last pages of one principal.
type work struct {
	// site has served the last page, at last. other is when any other site last served a page.
	site        string
	last, other time.Time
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

// HasOtherWork reports whether another site than that one has recently served principal, whose
// connections should then not wait long for that one. This does not ask whether the crawl is broad:
// two sites are enough for it, and both are still worth the full effort.
func (t *Table) HasOtherWork(principal, site string, now time.Time) bool {
	w := t.work[principal]
	if w.site != site {
		return now.Sub(w.last) <= otherWorkTime
	}
	return now.Sub(w.other) <= otherWorkTime
}
