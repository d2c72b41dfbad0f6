package pagewatch

import (
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// requestsPerCheck is how many watched responses pay for one request of a check.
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

// host is what one principal has got from one host through the exits of one namespace.
type host struct {
	key
	seen time.Time
	// spec is the Site under which rule and unknown were seen, or nil.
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

// group has the responses of one shape.
type group struct {
	shape
	// first is the number of its first response at the host.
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
	// shares has the part of alike that runs count as pages.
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

// needs says what to do with a body. An ordinary response needs nothing.
type needs struct {
	sample, reading bool
	// unknown is the page whose copies are counted by reading, or nil. One that is found later has
	// counted this response by its shape.
	unknown *unknownPage
}

// needsOf returns the needs of the latest response, and notes that they are met.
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

// read reports whether the page that was read before p has the same text under another URL.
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

// mayBeBlock reports whether g is the likelier block page, if one URL gets the responses of both
// groups. A check cannot tell: a URL that was blocked also changes when a working exit asks for it.
func (h *host) mayBeBlock(g, other *group) bool {
	switch {
	case g.status != http.StatusOK, other.size == large, other.varies: // only the other group looks like real pages
		return true
	case g.isHTML != other.isHTML: // a defence sends HTML in place of JSON, and not the reverse
		return g.isHTML
	case len(h.groups) >= manyShapes: // one text for many URLs stands out
		return true
	case g.first > other.first+manyURLs: // a block begins during a crawl
		return true
	case other.first > g.first+manyURLs:
		return false
	}
	return g.size < other.size
}

// isBetterThan reports whether a check should fetch the sample of g rather than that of other,
// which can be nil. Samples take turns, because a cache can serve one to a blocked exit.
func (g *group) isBetterThan(other *group) bool {
	switch {
	case other == nil:
		return true
	case g.checks != other.checks:
		return g.checks < other.checks
	}
	return g.size > other.size
}
