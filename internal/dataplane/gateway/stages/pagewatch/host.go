package pagewatch

import (
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// requestsPerCheck is how many watched responses a host must send for each request that the
	// gateway may make to check for a block page.
	requestsPerCheck = 20
	// manyURLs is how many URLs must have got responses of the same shape before their bodies are
	// read and compared. Fewer pages than that are often alike by chance.
	manyURLs = 8
	// longestGap is the most URLs in a group of similar responses that can pass between two whose
	// bodies are read. Reading costs CPU time, so the gaps grow, but a block that begins late must
	// still be found.
	longestGap = 1024
	// groupsPerHost bounds the groups of similar responses that are kept for one host.
	groupsPerHost = 32
	// manyShapes is how many groups of similar responses a host must have to show that its real
	// pages differ from each other.
	manyShapes = 6
	// sameSize is the percentage by which the sizes of responses may differ for them to be grouped
	// as similar.
	sameSize = 3
	// similarSize is the percentage by which a response may differ in size from a known block page
	// and still be compared with it.
	similarSize = 25
	// firstSample is the position, among a host's responses, of the first response that can be kept
	// as a sample page. Most hosts in a crawl of many hosts never send that many responses.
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
	// spec is the Site that applied when the host's rule matches and its unknown block page were
	// recorded, or nil.
	spec    *site.Spec
	rule    ruleMatches
	unknown *unknownPage
	// blockRule selects the copies of the last unknown block page that was found. It can be nil.
	blockRule *blockRule
	// texts has the record of each set of texts that spec expects.
	texts map[site.TextsID]*texts
	// lackingTitle is the title of the last page that has lacked an expected text.
	lackingTitle string

	// groups has the host's groups of responses, with the group of the latest response first.
	groups []*group
	// run counts the host's latest responses in a row that have belonged to the same group of
	// similar responses.
	run int
	// responses counts the responses of the host that were watched for block pages.
	responses int
	// lastCheck is how many watched responses the host had sent at its last check for a block page.
	lastCheck int
	// lastSample is how many watched responses the host had sent when its last sample page was taken.
	lastSample int
	checking   bool
}

// group describes the responses of one host that have the same shape, such as the same status and a
// similar size.
type group struct {
	shape
	// first is the position of this group's first response among all responses of the host that
	// were watched for block pages.
	first int
	// urls counts the responses in this group, apart from those for the same URL as the group's
	// previous response (lastURL).
	urls int
	// nextReading is the value of the field urls at which the body of this group's next response is
	// read and compared.
	nextReading int
	lastURL     uint64
	// text is the hash of the text of the page that was read last.
	text uint64
	// textURL is the hash of the URL of the page that was read last.
	textURL uint64
	// varies says that the last two pages of this group that were read had different texts.
	varies bool
	// alike counts this group's responses since a page of the group was last found to have a
	// different text than the page before it.
	alike int
	// since is when the first of the responses that the field alike counts arrived.
	since time.Time
	// shares says, for each epx run command, how many of the responses that the field alike counts
	// it has counted as pages.
	shares shares
	// sampled is when the group's sample was taken.
	sampled time.Time
	// checks counts how often a check for a block page has fetched this group's sample page again.
	checks int
}

// add counts a response, and returns its group, which has the host's responses of the same shape
// (such as status and size).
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
	// unknown is the block page that a check has already found at the host, or nil. The body is
	// compared with that page in order to count its copies. A block page that is found later has
	// already counted this response by its shape.
	unknown *unknownPage
}

// needsOf returns whether the body of the latest response, which belongs to the group g, must be
// kept as a sample or read. It records that as done.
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
		// Only the responses in the group other look like real pages.
		return true
	case g.isHTML != other.isHTML: // A bot defence sends HTML in place of JSON, and not the reverse.
		return g.isHTML
	case len(h.groups) >= manyShapes: // Where the real pages differ, one text for many URLs stands out.
		return true
	case g.first > other.first+manyURLs:
		// A block begins during a crawl, so the group of responses that appeared later is more
		// likely to be the block page.
		return true
	case other.first > g.first+manyURLs:
		return false
	}
	return g.size < other.size
}

// isBetterThan reports whether a check for a block page should fetch the sample page of the group g
// rather than that of other, which can be nil. The samples are used in turn, because a cache can
// serve the page of one sample even to a blocked exit.
func (g *group) isBetterThan(other *group) bool {
	switch {
	case other == nil:
		return true
	case g.checks != other.checks:
		return g.checks < other.checks
	}
	return g.size > other.size
}
