package pagewatch

import (
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// requestsPerCheck is how many watched responses a host must send for each request that a check
	// may make.
	requestsPerCheck = 20
	// manyURLs is how many URLs a group must have before its pages are read. Fewer pages than that
	// are often alike by chance.
	manyURLs = 8
	// longestGap is the most URLs of a group that can pass unread between two readings. Reading
	// costs CPU time, so the gaps grow, but a block that begins late must still be found.
	longestGap = 1024
	// groupsPerHost bounds the groups of responses of one host.
	groupsPerHost = 32
	// manyShapes is how many groups a host must have to show that its real pages differ from each
	// other.
	manyShapes = 6
	// sameSize is the percentage by which the sizes of the responses in one group may differ.
	sameSize = 3
	// similarSize is the percentage by which a response may differ in size from a known block page
	// and still be compared with it.
	similarSize = 25
	// firstSample is the number of the first response of a host that can be kept as a sample. Most
	// hosts of a broad crawl never get that far.
	firstSample = 3
	// sampleGap spaces the samples: once a host has sent that many responses, only one response in
	// that many is kept as a sample.
	sampleGap = 32
	// sampleAge is the age after which a sample is replaced, because the site may have deleted its
	// page.
	sampleAge = time.Minute
)

// host records the responses that one principal has got from one host through the exits of one
// namespace.
type host struct {
	key
	seen time.Time
	// spec is the Site that applied when the fields rule and unknown were recorded, or nil.
	spec    *site.Spec
	rule    ruleMatches
	unknown *unknownPage

	// groups has the host's groups of responses, with the group of the latest response first.
	groups []*group
	// run counts the responses in a row that have belonged to the first group.
	run int
	// responses counts the watched responses of the host.
	responses int
	// lastCheck is the value that responses had at the last check.
	lastCheck int
	// lastSample is the value that responses had at the last sample.
	lastSample int
	checking   bool
}

// group describes the responses of one host that have the same shape.
type group struct {
	shape
	// first is the position of the group's first response among all watched responses of the host.
	first int
	// urls counts the responses of the group, apart from those that repeat lastURL.
	urls int
	// nextReading is the value of urls at which the next page of the group is read.
	nextReading int
	lastURL     uint64
	// text is the hash of the text of the page that was read last.
	text uint64
	// textURL is the hash of that page's URL.
	textURL uint64
	// varies says that the page that was read before it had another text.
	varies bool
	// alike counts the group's responses since a page was last read that had a different text.
	alike int
	// since is when the responses in alike began.
	since time.Time
	// shares says, for each epx run, how many of the responses in alike it has counted as pages.
	shares shares
	// sampled is when the group's sample was taken.
	sampled time.Time
	// checks counts how often a check has fetched the page of the group's sample.
	checks int
}

// add counts a response, and returns its group.
func (h *host) add(s shape, path string) *group {
	h.responses++
	i := slices.IndexFunc(h.groups, func(g *group) bool { return g.isWithin(sameSize, s) })
	if i < 0 {
		i = min(len(h.groups), groupsPerHost-1)
		h.groups = append(h.groups[:i], &group{shape: s, first: h.responses, since: h.seen, nextReading: manyURLs})
	}

	g := h.groups[i]
	if i > 0 {
		copy(h.groups[1:], h.groups[:i])
		h.groups[0] = g
		h.run = 0
	}

	h.run++
	g.alike++
	if url := hash(path); url != g.lastURL {
		g.lastURL = url
		g.urls++
	}
	return g
}

// needs says whether the body of a response must be kept as a sample, or read. An ordinary response
// needs neither.
type needs struct {
	sample  bool
	reading bool
	// unknown is the known block page with which the body is compared, in order to count its
	// copies, or nil. A block page that is found later has already counted this response by its
	// shape.
	unknown *unknownPage
}

// needsOf returns what must be done with the body of the latest response, which belongs to g, and
// records it as done.
func (h *host) needsOf(g *group) (n needs) {
	n.unknown = h.unknown
	if h.wantsSample(g) {
		n.sample = true
		g.sampled = h.seen
		h.lastSample = h.responses
	}

	switch {
	case g.size == large:
	case h.unknown != nil && h.unknown.isWithin(similarSize, g.shape):
		n.reading = true
	case len(h.groups) > 1 && g.urls >= g.nextReading:
		n.reading = true
		g.nextReading = g.urls + min(g.urls/manyURLs, longestGap)
	}
	return n
}

func (h *host) wantsSample(g *group) bool {
	if g.status != http.StatusOK || h.responses < firstSample || h.seen.Sub(g.sampled) < sampleAge {
		return false
	}
	return h.responses <= sampleGap || h.responses-h.lastSample >= sampleGap
}

func (h *host) mayCheck(requests int) bool {
	return !h.checking && h.responses-h.lastCheck >= requests*requestsPerCheck
}

// read records the text of the page p. It reports whether the page of the group that was read
// before p had the same text under another URL.
func (g *group) read(p *page, path string, now time.Time) (repeated bool) {
	url := hash(path)
	repeated = g.text == p.text && g.textURL != url
	g.varies = g.text != 0 && g.text != p.text
	if g.varies {
		g.alike = 1
		g.since = now
	}

	g.text = p.text
	g.textURL = url
	return repeated
}

// mayBeBlock reports whether g is likelier than other to be the block page, if one URL gets the
// responses of both groups. A check cannot tell that, because the response for a URL that was
// blocked also changes when a working exit asks for it.
func (h *host) mayBeBlock(g, other *group) bool {
	switch {
	case g.status != http.StatusOK, other.size == large, other.varies:
		// Only the other group looks like real pages.
		return true
	case g.isHTML != other.isHTML: // A bot defence sends HTML in place of JSON, and not the reverse.
		return g.isHTML
	case len(h.groups) >= manyShapes: // Where the real pages differ, one text for many URLs stands out.
		return true
	case g.first > other.first+manyURLs:
		// A block begins during a crawl, so the later group is the likelier block page.
		return true
	case other.first > g.first+manyURLs:
		return false
	}
	return g.size < other.size
}

// isBetterThan reports whether a check should fetch the sample of g rather than the sample of
// other, which can be nil. The samples are used in turn, because a cache can serve the page of one
// sample even to a blocked exit.
func (g *group) isBetterThan(other *group) bool {
	switch {
	case other == nil:
		return true
	case g.checks != other.checks:
		return g.checks < other.checks
	}
	return g.size > other.size
}
