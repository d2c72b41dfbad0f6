// Package silence notices that a site accepts the requests of a principal, and responds to none. Such
// requests do not end for minutes, so neither the usage nor the judgement of the site shows them.
// The package only reports, and no request is treated differently because of it.
package silence

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// leastSilence outlasts the 30 seconds after which many servers give up themselves.
	leastSilence = 45 * time.Second
	// leastURLs keeps a slow export, or a long poll that does not look like one, from being a finding.
	leastURLs = 3
	// memory is how long a silence lasts while no request waits. It spans the pauses of clients that
	// time out and try again.
	memory = 30 * time.Second
	// mostFindings bounds those of one principal, so that a report has room for the others.
	mostFindings = 20
)

// Site is a host as one principal sees it.
type Site struct{ Principal, Host string }

// Request has been sent, and has had no response so far.
type Request struct {
	Site
	Namespace string
	// Path includes the query.
	Path string
	Sent time.Time
	// Overdue is longer than the site's recent pages have taken, or 0.
	Overdue time.Duration
}

// Table has the sites for which requests have recently waited. It is safe for concurrent use, and
// the zero value is empty.
type Table struct {
	mu    sync.Mutex
	sites map[Site]*record
}

type record struct {
	namespace string
	// since is when the silence began.
	since time.Time
	// last is when a request last waited.
	last    time.Time
	overdue time.Duration
	// urls has the hashes of the first few URLs that have waited since then.
	urls []uint64
}

var seed = maphash.MakeSeed()

// Waiting notes that req still has no response. The caller repeats it for as long as that holds.
func (t *Table) Waiting(req Request, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	r := t.sites[req.Site]
	if r == nil {
		if t.sites == nil {
			t.sites = map[Site]*record{}
		}
		r = &record{namespace: req.Namespace, since: req.Sent}
		t.sites[Site{req.Principal, strings.Clone(req.Host)}] = r
	}

	r.last = now
	r.overdue = req.Overdue
	if url := maphash.String(seed, req.Path); len(r.urls) < leastURLs && !slices.Contains(r.urls, url) {
		r.urls = append(r.urls, url)
	}
}

// Responded ends the silence of a site. The requests that still wait begin a new one.
func (t *Table) Responded(site Site, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.sites[site]; r != nil {
		r.since = now
		r.urls = r.urls[:0]
	}
}

// AddFindings adds a finding for each silent site, and forgets those for which no request waits.
func (t *Table) AddFindings(report *gatewayapi.Report, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.sites, func(_ Site, r *record) bool { return now.Sub(r.last) >= memory })

	var found []gatewayapi.Finding
	for site, r := range t.sites {
		if lasted := r.last.Sub(r.since); len(r.urls) >= leastURLs && lasted >= max(leastSilence, r.overdue) {
			found = append(found, gatewayapi.Finding{
				Namespace: r.namespace, Host: site.Host, Principal: site.Principal,
				Conclusion: gatewayapi.Silent, For: gatewayapi.MillisOf(lasted),
			})
		}
	}

	slices.SortFunc(found, func(a, b gatewayapi.Finding) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Principal, b.Principal))
	})
	counts := map[string]int{}
	for _, f := range found {
		if counts[f.Principal]++; counts[f.Principal] <= mostFindings && len(report.Findings) < gatewayapi.MaxFindings {
			report.Findings = append(report.Findings, f)
		}
	}
}
