package responsebody

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// settledAfter is how old a Last-Modified must be to count as a strong validator. A file can change twice within one second, and the
// two dates may come from different clocks (RFC 9110, section 8.8.2.2).
const settledAfter = time.Minute

// Version is equal for responses whose bytes may be joined.
type Version struct {
	// Validator is the value for If-Range.
	Validator string
	encoding  string
	size      int64
}

// Part is the range of a file that a response has. End is the position after its last byte.
type Part struct {
	Version
	Start, End int64
}

// PartOf returns what the response to req has. It reports false unless the site offers ranges and a strong validator for it.
func PartOf(req *message.Request, resp *message.Head) (_ Part, resumable bool) {
	if req.Method != http.MethodGet || req.Length != 0 || resp.Length <= 0 {
		return Part{}, false
	}
	part := Part{Version: Version{size: resp.Length}, End: resp.Length}
	switch resp.Status {
	case http.StatusOK:
		ranges := resp.Find("Accept-Ranges")
		resumable = ranges != nil && ranges.Lists("bytes")
	case http.StatusPartialContent:
		part, resumable = parseContentRange(value(resp, "Content-Range"))
	}
	if !resumable || part.End-part.Start != resp.Length {
		return Part{}, false
	}
	part.Validator = strongValidator(resp)
	part.encoding = value(resp, "Content-Encoding")
	return part, part.Validator != ""
}

func parseContentRange(text string) (_ Part, valid bool) {
	text, isBytes := strings.CutPrefix(text, "bytes ")
	firstText, text, _ := strings.Cut(text, "-")
	lastText, sizeText, _ := strings.Cut(text, "/")
	first, errFirst := strconv.ParseUint(firstText, 10, 62)
	last, errLast := strconv.ParseUint(lastText, 10, 62)
	size, errSize := strconv.ParseUint(sizeText, 10, 62)
	if !isBytes || cmp.Or(errFirst, errLast, errSize) != nil || first > last || last >= size {
		return Part{}, false
	}
	return Part{Version: Version{size: int64(size)}, Start: int64(first), End: int64(last) + 1}, true
}

// strongValidator returns "" if resp has none.
func strongValidator(resp *message.Head) string {
	switch tag := value(resp, "ETag"); {
	case strings.HasPrefix(tag, `"`):
		return tag
	case tag != "":
		return ""
	}
	modified, errModified := http.ParseTime(value(resp, "Last-Modified"))
	date, errDate := http.ParseTime(value(resp, "Date"))
	if errModified != nil || errDate != nil || date.Sub(modified) < settledAfter {
		return ""
	}
	return value(resp, "Last-Modified")
}

func value(h *message.Head, name string) string {
	if f := h.Find(name); f != nil {
		return f.Value
	}
	return ""
}
