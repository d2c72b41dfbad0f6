// Package losses defines which requests count as a page and which as a loss (outcome.go), and
// remembers which URLs the crawler of an epx run command has asked for and not got. It keeps whole
// URLs, whose queries can be secret, so only epx run has a Ledger, and only the summary for that
// command's user shows it.
package losses

import (
	"hash/maphash"
	"net/http"
	"slices"
	"sync"
)

// The limits keep a Ledger below about 100 MiB.
const (
	// MaxListed bounds the number of losses whose URLs are kept.
	MaxListed = 100_000
	// MaxListedBytes bounds the total bytes of the losses whose URLs are kept.
	MaxListedBytes = 16 << 20
	// maxUnlisted bounds the number of losses that are kept only as hashes, because MaxListed or
	// MaxListedBytes has been reached.
	maxUnlisted = 1_000_000
	// apartDivisor divides each of the Ledger's size limits for the separate list of failures that
	// do not count against --max-lost (LostApart).
	apartDivisor = 10
	// maxUnknownPages bounds the unknown block pages that the Ledger describes. Copies of further
	// unknown pages still count as losses.
	maxUnknownPages = 100
	// maxHeads bounds the URLs for which the Ledger remembers that a response to HEAD counted as a
	// page. Beyond that bound, a URL counts twice if a GET follows.
	maxHeads = 100_000
)

// Progress counts the running and the finished requests of an epx run command's crawler whose
// responses can count as pages.
type Progress struct {
	// Waiting counts the requests that have no response yet.
	Waiting int64
	// Receiving counts the open tunnels, and the pages that are on their way to the client.
	Receiving int64
	// Pages counts the requests that have ended with a page. It falls when some of those pages turn
	// out to be an unknown block page.
	Pages int64
	// Failures counts the requests that have ended with a failure.
	Failures int64
}

// Ledger records how many pages the crawler of one epx run command has got, and which URLs it has
// failed to get. It is safe for concurrent use. Of its methods, only Report takes long.
type Ledger struct {
	seed maphash.Seed

	mu       sync.Mutex
	pages    int64
	failures int64
	lost     list
	apart    list
	parts    lostParts
	unknown  []Copies
	heads    heads
	statuses statuses
	hosts    hosts
	content  content
	// redirects counts the site's responses that were redirects, whether or not they are pages.
	redirects int64
	// rejectedPosts counts the POSTs that have ended with a rejection.
	rejectedPosts int64
}

// heads remembers the pages that were responses to HEAD, so that a later GET for the URL can count
// in their place.
type heads struct {
	// pages counts the responses to HEAD by the key of their request.
	pages map[uint64]headPages
	// replaced counts the responses to HEAD that no longer count, because a GET for the same URL
	// has followed.
	replaced int64
}

type headPages struct {
	count    int64
	statuses statusCounts
}

func (h *heads) add(key uint64, statuses statusCounts) {
	if known := h.pages[key]; known.count > 0 || len(h.pages) < maxHeads {
		h.pages[key] = headPages{count: known.count + 1, statuses: known.statuses.plus(statuses)}
	}
}

// replace stops counting the responses to HEAD with that key as pages, and returns the counts of
// their statuses.
func (h *heads) replace(key uint64) statusCounts {
	known := h.pages[key]
	h.replaced += known.count
	delete(h.pages, key)
	return known.statuses
}

// Copies counts the responses that were copies of the same unknown block page.
type Copies struct {
	UnknownPage
	Responses int64 `json:"responses"`
}

// NewLedger returns an empty Ledger.
func NewLedger() *Ledger {
	seed := maphash.MakeSeed()
	return &Ledger{
		seed:     seed,
		hosts:    hosts{crawled: map[uint64]struct{}{}, surplus: map[string]int64{}},
		content:  content{seed: seed, paths: map[uint64]struct{}{}, targets: map[uint64]target{}},
		parts:    lostParts{byFile: map[uint64][]Part{}},
		heads:    heads{pages: map[uint64]headPages{}},
		statuses: statuses{serving: map[uint64]struct{}{}, doubtful: map[uint64]int64{}},
		lost:     newList(bounds{listed: MaxListed, listedBytes: MaxListedBytes, unlisted: maxUnlisted}),
		apart: newList(bounds{
			listed:      MaxListed / apartDivisor,
			listedBytes: MaxListedBytes / apartDivisor,
			unlisted:    maxUnlisted / apartDivisor,
		}),
	}
}

// identity has the parts of a request by which a client's retry is matched with its first request.
type identity struct {
	method string
	url    string
	body   Body
}

func (l *Ledger) keyOf(method, url string, body Body) uint64 {
	if body.Hash != 0 { // A retry may send the same body in chunks.
		body.Length = 0
	}
	return maphash.Comparable(l.seed, identity{method: method, url: url, body: body})
}

// keyOfPart returns the key of the request for a range of the file with that key.
func (l *Ledger) keyOfPart(file uint64, byteRange string) uint64 {
	if byteRange == "" {
		return file
	}
	return file + maphash.String(l.seed, byteRange)
}

func (l *Ledger) keyOfHost(host string) uint64 { return maphash.String(l.seed, host) }

// Add records the outcome of a client's request. It retains the strings of o without copying them.
func (l *Ledger) Add(o Outcome) {
	file, part, verdict := l.keyOf(o.Method, o.URL, o.Body), o.Part(), o.Verdict()
	key := l.keyOfPart(file, o.Range)
	loss := Loss{URL: o.URL, Method: o.Method, Range: o.Range, Cause: o.cause(), Status: o.Status, Error: o.Error}
	l.mu.Lock()
	defer l.mu.Unlock()

	l.hosts.add(&o, l.keyOfHost(o.Host))
	if isRedirect(o.Status) {
		l.redirects++
	}
	if o.showsServingHost() {
		l.statuses.markServing(l.keyOfHost(o.Host))
	}
	if verdict == LostApart {
		if !l.lost.has(key) {
			l.apart.add(file, loss)
		}
		return
	}

	l.clearSuperseded(&o, verdict)
	l.clearReplacedParts(file, part)
	l.apart.remove(file)
	if verdict == Lost {
		l.failures++
		l.lost.add(key, loss)
		l.parts.add(file, part)
		if loss.isRejectedPost() {
			l.rejectedPosts++
		}
		return
	}

	l.lost.remove(key)
	if verdict == Page {
		l.addPage(&o, file)
	}
	if verdict == Unrecognized {
		l.addCopies(Copies{UnknownPage: *o.Unknown, Responses: 1})
	}
}

func (l *Ledger) addPage(o *Outcome, key uint64) {
	_, hasOnlyUploads := l.hosts.surplus[o.Host]
	l.content.add(o, hasOnlyUploads)

	counts := statusCountsOf(o.countedStatus(), o.Rule, 1)
	l.pages++
	l.statuses.add(l.keyOfHost(o.Host), counts)
	if o.Method == http.MethodHead {
		l.heads.add(key, counts)
	}
}

// clearSuperseded removes the losses and the pages of earlier requests that the request of o
// supersedes, such as a HEAD before a GET.
func (l *Ledger) clearSuperseded(o *Outcome, verdict Verdict) {
	if o.Method == http.MethodGet { // A link checker asks again with GET, because many sites do not support HEAD.
		head := l.keyOf(http.MethodHead, o.URL, Body{})
		l.lost.remove(head)
		if verdict != Settled {
			l.statuses.add(l.keyOfHost(o.Host), l.heads.replace(head).negated())
		}
	}

	if o.Body.Hash == 0 {
		return
	}

	l.lost.remove(l.keyOf(o.Method, o.URL, Body{Length: o.Body.Length}))
	// With Digest or NTLM authentication, a client first sends its request without the body in
	// order to get the challenge.
	if challenged := l.keyOf(o.Method, o.URL, Body{}); l.lost.listed[challenged].Cause == Denied {
		l.lost.remove(challenged)
	}
}

// Revoke turns responses that were counted as pages into losses, because they were copies of an
// unknown block page. A negative c.Responses turns copies back into pages.
func (l *Ledger) Revoke(c Copies) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pages -= c.Responses
	l.statuses.add(l.keyOfHost(c.Host), statusCountsOf(c.Status, "", -c.Responses))
	l.addCopies(c)
}

func (l *Ledger) addCopies(c Copies) {
	l.failures += c.Responses
	l.lost.untracked += c.Responses
	i := slices.IndexFunc(l.unknown, func(known Copies) bool { return known.UnknownPage == c.UnknownPage })
	switch {
	case i >= 0:
		l.unknown[i].Responses += c.Responses
	case len(l.unknown) < maxUnknownPages:
		l.unknown = append(l.unknown, c)
	}
}

// AddUnlisted counts losses whose URLs are not known.
func (l *Ledger) AddUnlisted(count int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost.untracked += count
}

// Progress returns the counts of the requests that have ended.
func (l *Ledger) Progress() Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The count of pages can be negative for a moment, because Revoke can be called for a response
	// that has not ended yet.
	return Progress{Pages: max(l.pages-l.statuses.total.rejected, 0), Failures: l.failures}
}

// Pages returns the number of pages that the client has got. It leaves out a HEAD that was followed
// by a GET for the same URL. Progress counts both, because a crawl that fetches URLs which it has
// checked earlier would otherwise seem to stand still.
func (l *Ledger) Pages() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pagesLocked()
}

func (l *Ledger) pagesLocked() int64 {
	return max(l.pages-l.heads.replaced-l.statuses.total.rejected, 0)
}

// RejectedPosts counts the POSTs that have ended with a rejection, even if an equal one has succeeded
// since. That need not have been a retry: all clones of one repository send the same POSTs.
func (l *Ledger) RejectedPosts() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rejectedPosts
}

// UnknownPages returns the unknown block pages whose copies count as lost.
func (l *Ledger) UnknownPages() []Copies {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.unknown), func(c Copies) bool { return c.Responses <= 0 })
}

// Report describes the URLs that the client has asked for and not got.
type Report struct {
	List
	// Percent is Count as a percentage of the sum of Count and the pages that the client has got.
	Percent float64 `json:"percent"`
	// Other lists the failed requests of a browser that do not count against --max-lost, such as
	// requests for images.
	Other List `json:"other"`
}

// Report returns the URLs that the client has failed to get so far.
func (l *Ledger) Report() Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := Report{List: l.lost.report(), Other: l.apart.report()}
	if r.Count > 0 {
		r.Percent = float64(100*r.Count) / float64(r.Count+l.pagesLocked())
	}
	return r
}
