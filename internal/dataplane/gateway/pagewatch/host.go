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
	// manyURLs is from how many URLs on a group is read, and longestGap how many can then pass
	// unread. Fewer pages are often alike by chance. Reading costs CPU time, so the gaps grow, but
	// a block that begins late must still be found.
	manyURLs, longestGap = 8, 1024
	// groupsPerHost bounds the groups. A host that has manyShapes of them shows that its real pages
	// differ.
	groupsPerHost, manyShapes = 32, 6
	// The sizes in a group differ by sameSize percent. A page that has been found is looked for
	// within similarSize percent.
	sameSize, similarSize = 3, 25
	// A host gets samples from response firstSample on, which spares most hosts of a broad crawl.
	// After sampleGap responses, it gets only one in that many. A sample is replaced after
	// sampleAge, because its page may be deleted.
	firstSample, sampleGap, sampleAge = 3, 32, time.Minute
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

	// groups has the latest first, and run counts its responses since one of another group.
	groups []*group
	run    int
	// responses counts the watched ones. lastCheck and lastSample are earlier values of it.
	responses, lastCheck, lastSample int
	checking                         bool
}

// group describes the responses of one host that have the same shape.
type group struct {
	shape
	// first is the position of the group's first response among all watched responses of the host.
	first int
	// urls counts the responses, apart from those that repeat lastURL. The next page is read when
	// it reaches nextReading.
	urls, nextReading int
	lastURL           uint64
	// text and textURL are the hashes for the page that was read last. varies says that the page
	// before had another text.
	text, textURL uint64
	varies        bool
	// alike counts the responses since a reading last found another text, and since is when they began.
	alike int
	since time.Time
	// shares says, for each epx run, how many of the responses in alike it has counted as pages.
	shares shares
	// sampled is when its sample was taken, and checks counts how often a check has fetched that.
	sampled time.Time
	checks  int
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
	sample, reading bool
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
