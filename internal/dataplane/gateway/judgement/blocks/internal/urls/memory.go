// Package urls remembers what a site has done with single URLs: which of them keep failing, which
// may be forbidden, and whether HEAD works. Apart from one path prefix, it keeps only hashes.
package urls

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Request identifies what a client has asked for.
type Request struct {
	Principal string
	Host      string
	Path      string
	// ID tells apart the requests that have the same URL, such as POSTs. Otherwise it is 0.
	ID uint64
	// Login identifies the request's cookies and credentials. It is 0 if there are none.
	Login  uint64
	IsHead bool
	// HasExpired says that the URL states an end, which has passed.
	HasExpired bool
}

var seed = maphash.MakeSeed()

// hash tells r from the other requests for its host.
func (r Request) hash() uint64 { return maphash.String(seed, r.Path) + r.ID }

// Memory is what is known about the URLs of one site. The zero value knows nothing.
type Memory struct {
	bad     badURLs
	heads   failingHeads
	refused refusedRun
	// doubted has the hashes of the requests that may be forbidden (doubted.go).
	doubted []uint64
	// ignoresExpiry says that the last URL that the site has served had expired.
	ignoresExpiry bool
}

// Served takes a request that was sent at that time, and has got a normal response.
func (m *Memory) Served(r Request, sent time.Time) {
	m.bad.served(r)
	m.heads.served(r)
	if !sent.Before(m.refused.since) { // Refusals overtake the pages that were requested before them.
		m.refused.inARow = 0
		m.refused.hasGivenUp = false
	}
	m.ignoresExpiry = r.HasExpired
}

// HasExpired reports whether r states an end that has passed, and that the site may enforce.
func (m *Memory) HasExpired(r Request) bool { return r.HasExpired && !m.ignoresExpiry }

// GaveUp takes a request that has failed for good with that kind of rejection. isBadURL says that
// the request had several tries, and that its exit was shown to work.
func (m *Memory) GaveUp(r Request, sign site.Sign, isBadURL bool) {
	m.heads.add(r, sign)
	m.refused.hasGivenUp = m.refused.inARow > 0
	if isBadURL {
		m.bad.add(r, sign)
	}
}

// Unlearn forgets the bad URLs and the run of refusals.
func (m *Memory) Unlearn() {
	m.bad = badURLs{}
	m.refused = refusedRun{}
}

// BadURLs counts the bad URLs that m remembers.
func (m *Memory) BadURLs() int { return len(m.bad.recent) }

// keepLast drops all but the last n elements.
func keepLast[E any](all []E, n int) []E { return slices.Delete(all, 0, max(len(all)-n, 0)) }
