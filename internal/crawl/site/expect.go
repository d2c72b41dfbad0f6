package site

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// ExpectedText describes every good page whose path begins with PathPrefix. It has either a Text that
// must appear in the page, or a Pattern in RE2 syntax that must match somewhere in it.
type ExpectedText struct {
	Text       string `json:"text"`
	Pattern    string `json:"pattern,omitzero"`
	PathPrefix string `json:"pathPrefix,omitzero"`
}

const (
	// expectPrefix begins the name of each entry of Spec.Expect.
	expectPrefix = "expect"
	// maxQuoted is how many bytes of the user's text a name quotes. The operator keeps 64 bytes of a
	// Sign's name.
	maxQuoted = 44
)

// name returns how messages refer to e, such as expect 'class="price"'.
func (e ExpectedText) name() string {
	quoted := CleanTitle(e.Text + e.Pattern)
	if len(quoted) > maxQuoted {
		quoted = strings.ToValidUTF8(quoted[:maxQuoted], "") + "…"
	}
	if e.Pattern != "" {
		return expectPrefix + " pattern '" + quoted + "'"
	}
	return expectPrefix + " '" + quoted + "'"
}

func (e ExpectedText) appliesTo(path string) bool {
	return e.PathPrefix == "" || hasPathPrefix(path, e.PathPrefix)
}

// covers reports whether a response of that format at path must have e.
func (e ExpectedText) covers(path string, format Format) bool {
	return e.appliesTo(path) && (format == HTML || format != Unchecked && e.PathPrefix != "")
}

// TextsID identifies the set of texts that a Site expects in a page. It is valid only within one
// process. It changes when the texts are edited, and is 0 if no text is expected.
type TextsID uint64

var textsSeed = maphash.MakeSeed()

// expectLimits are the increasing numbers of decoded bytes that are searched for expected texts, so
// that only a large page costs much memory.
var expectLimits = [...]int{BodyLimit, 512 << 10, 4 << 20}

// largeSearches is a semaphore that bounds how many bodies are decoded beyond BodyLimit at once. A
// goroutine that has acquired it waits for nothing but the CPU.
var largeSearches = make(chan struct{}, 4)

// reserve blocks until limit bytes may be decoded, and returns the function that ends the reservation.
func reserve(limit int) (release func()) {
	if limit <= BodyLimit {
		return func() {}
	}
	largeSearches <- struct{}{}
	return func() { <-largeSearches }
}

// CheckExpected searches the page for the texts that the Site expects, and returns summary updated
// with the result. body returns the content that has arrived, as it was sent. It is called at most
// once, and only for a page that is checked. If the body cannot be read to its end, no text counts
// as missing.
func (s Site) CheckExpected(
	summary Summary, req *message.Request, response *message.Head, body func() message.Prefix,
) Summary {
	id := s.TextsFor(req.Path)
	isDecided := summary.Outcome != Normal || summary.Rule != ""
	if id == 0 || isDecided {
		return summary
	}
	format := FormatOf(req, response)
	if !s.checks(req.Path, format) {
		return summary
	}

	sent := body()
	if format == Empty && len(sent.Content) > 0 {
		return summary
	}
	for _, limit := range expectLimits {
		missing, whole := s.firstMissing(req.Path, format, response, sent.Content, limit)
		switch {
		case missing < 0:
			summary.Has = id
			return summary
		case whole && sent.Complete:
			name := s.Spec.Expect[missing].name()
			sign := Sign{Outcome: Refused, Name: name, NeedsGET: true, Lacks: id}
			return Summary{
				Result: Banned, Rule: name,
				Sign:       sign,
				Unmirrored: summary.Unmirrored,
			}
		case whole:
			return summary
		}
	}
	return summary
}

// TextsFor identifies the texts that the Site expects at path.
func (s Site) TextsFor(path string) (id TextsID) {
	if s.Spec == nil {
		return 0
	}

	for _, e := range s.Spec.Expect {
		if e.appliesTo(path) {
			id += TextsID(maphash.Comparable(textsSeed, e))
		}
	}
	return id
}

// Expects reports whether id identifies the texts that the Site expects at some path.
func (s Site) Expects(id TextsID) bool {
	return s.Spec != nil && slices.ContainsFunc(s.Spec.Expect, func(e ExpectedText) bool {
		return s.TextsFor(e.PathPrefix) == id
	})
}

// checks reports whether some expected text applies to a response of that format at path.
func (s Site) checks(path string, format Format) bool {
	return slices.ContainsFunc(s.Spec.Expect, func(e ExpectedText) bool { return e.covers(path, format) })
}

// firstMissing returns the index of the first expected text that is missing from the first limit
// bytes of a page, or -1. whole says that those bytes are the complete decoded content of sent.
func (s Site) firstMissing(
	path string, format Format, response *message.Head, sent []byte, limit int,
) (position int, whole bool) {
	defer reserve(limit)()
	content, whole := decodeWhole(response, sent, limit)
	isMissing := func(e ExpectedText) bool { return e.covers(path, format) && s.isMissing(e, content, whole) }
	return slices.IndexFunc(s.Spec.Expect, isMissing), whole
}

// isMissing reports whether content lacks e. A pattern is matched only against a whole content, so
// that a large page is searched once, and $ means its end.
func (s Site) isMissing(e ExpectedText, content []byte, whole bool) bool {
	if e.Pattern == "" {
		return !bytes.Contains(content, []byte(e.Text))
	}
	return !whole || s.patterns.get(e.Pattern).isMissingFrom(content)
}

// TextSet is a set of expected texts, with one bit for each index in Spec.Expect.
type TextSet uint64

// TextsAt returns the texts that are expected of the page at path. s can be nil.
func (s *Spec) TextsAt(path string) (set TextSet) {
	if s == nil {
		return 0
	}

	for i, e := range s.Expect {
		if e.appliesTo(path) {
			set |= 1 << i
		}
	}
	return set
}
