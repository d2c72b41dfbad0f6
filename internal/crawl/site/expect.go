package site

import (
	"bytes"
	"hash/maphash"
	"net/http"
	"slices"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// ExpectedText is a text that every good HTML page has whose path begins with PathPrefix.
type ExpectedText struct {
	Text       string `json:"text"`
	PathPrefix string `json:"pathPrefix,omitzero"`
}

func (e ExpectedText) appliesTo(path string) bool {
	return e.PathPrefix == "" || hasPathPrefix(path, e.PathPrefix)
}

// TextsID identifies the texts that are expected of a page, within one process. It changes when they are edited, and is 0 for none.
type TextsID uint64

var textsSeed = maphash.MakeSeed()

// expectLimits are the decoded sizes that are searched in turn, so that only a large page costs much memory.
var expectLimits = [...]int{BodyLimit, 512 << 10, 4 << 20}

// largeSearches bounds how many bodies are decoded beyond BodyLimit at once. A search waits for nothing but the CPU.
var largeSearches = make(chan struct{}, 4)

// CheckExpected returns summary with what the Site's expected texts add to it. body returns what has arrived of the content, as it was sent.
// It is called at most once, and only for a page that is judged. A body that cannot be read to its end does not lack a text.
func (s Site) CheckExpected(summary Summary, req *message.Request, response *message.Head, body func() message.Prefix) Summary {
	id := s.textsFor(req.Path)
	isDecided := summary.Outcome != Normal || summary.Rule != ""
	if id == 0 || isDecided || !isWholePage(req, response) {
		return summary
	}
	sent := body()
	for _, limit := range expectLimits {
		missing, whole := s.firstMissing(req.Path, response, sent.Content, limit)
		switch {
		case missing < 0:
			summary.Has = id
			return summary
		case whole && sent.Complete:
			name := "expect[" + strconv.Itoa(missing) + "]"
			sign := Sign{Outcome: Refused, Name: name, NeedsGET: true, Lacks: id}
			return Summary{Classification: Classification{Result: Banned, Rule: name}, Sign: sign, Unmirrored: summary.Unmirrored}
		case whole:
			return summary
		}
	}
	return summary
}

func (s Site) textsFor(path string) (id TextsID) {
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

func isWholePage(req *message.Request, response *message.Head) bool {
	asksForPage := req.Method != http.MethodHead && req.Method != http.MethodOptions && !hasPathPrefix(req.Path, "/robots.txt")
	succeeded := response.Status == http.StatusOK || response.Status == http.StatusAccepted
	return asksForPage && succeeded && IsHTML(response)
}

// firstMissing returns the position of the first text that the first limit bytes of a page lack, or -1. whole is as in decodeWhole.
func (s Site) firstMissing(path string, response *message.Head, sent []byte, limit int) (position int, whole bool) {
	if limit > BodyLimit {
		largeSearches <- struct{}{}
		defer func() { <-largeSearches }()
	}
	content, whole := decodeWhole(response, sent, limit)
	isMissing := func(e ExpectedText) bool { return e.appliesTo(path) && !bytes.Contains(content, []byte(e.Text)) }
	return slices.IndexFunc(s.Spec.Expect, isMissing), whole
}

// TextSet has a bit for each position in Spec.Expect.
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
