package responsebody

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// settledAfter is how old a Last-Modified must be to count as a strong validator. A file can change
// twice within one second, and the two dates may come from different clocks (RFC 9110, section 8.8.2.2).
const settledAfter = time.Minute

// Version identifies one version of a file. The bytes of responses with equal versions may be
// joined.
type Version struct {
	// Validator is the value for If-Range.
	Validator string
	encoding  string
	size      int64
}

// Part is the range of a file that a response has. End is the position after its last byte.
type Part struct {
	Version
	Start int64
	End   int64
}

// PartOf returns the part of a file that the response to req contains. It reports false unless the
// site supports ranges for the file and has sent a strong validator.
func PartOf(req *message.Request, resp *message.Head) (_ Part, resumable bool) {
	if req.Method != http.MethodGet || req.Length != 0 || resp.Length <= 0 {
		return Part{}, false
	}

	ranges := resp.Find("Accept-Ranges")
	if resp.Status == http.StatusOK && (ranges == nil || !ranges.Lists("bytes")) {
		return Part{}, false
	}

	part, valid := rangeOf(resp)
	if !valid {
		return Part{}, false
	}
	part.Validator = strongValidator(resp)
	return part, part.Validator != ""
}

// PartIn returns the part of the version v that resp contains. resp must be the response to a
// request with the validator of v in If-Range. It reports false unless resp is of that version.
func (v Version) PartIn(resp *message.Head) (_ Part, sameVersion bool) {
	part, valid := rangeOf(resp)
	part.Validator = statedValidator(resp)
	// After If-Range, a 206 must repeat an ETag, but need not repeat Last-Modified (RFC 9110,
	// section 15.3.7).
	if part.Validator == "" && resp.Status == http.StatusPartialContent && !isStrongTag(v.Validator) {
		part.Validator = v.Validator
	}
	return part, valid && part.Version == v
}

// IsOutdatedBy reports whether resp has content with another validator than v.
func (v Version) IsOutdatedBy(resp *message.Head) bool {
	hasContent := resp.Status == http.StatusOK || resp.Status == http.StatusPartialContent
	stated := statedValidator(resp)
	return hasContent && stated != "" && stated != v.Validator
}

// rangeOf returns the part of a file that resp contains, without the validator.
func rangeOf(resp *message.Head) (part Part, valid bool) {
	switch resp.Status {
	case http.StatusOK:
		part = Part{size: resp.Length, End: resp.Length}
		valid = resp.Length > 0
	case http.StatusPartialContent:
		part, valid = parseContentRange(value(resp, "Content-Range"))
	}
	part.encoding = value(resp, "Content-Encoding")
	return part, valid && part.End-part.Start == resp.Length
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
	return Part{size: int64(size), Start: int64(first), End: int64(last) + 1}, true
}

// strongValidator returns the strong ETag of resp or, if resp has no ETag at all, a Last-Modified
// that is old enough to count as strong. It returns "" if resp has no strong validator.
func strongValidator(resp *message.Head) string {
	switch tag := value(resp, "ETag"); {
	case isStrongTag(tag):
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

func isStrongTag(validator string) bool { return strings.HasPrefix(validator, `"`) }

// statedValidator returns the validator of resp, be it strong or weak, or "".
func statedValidator(resp *message.Head) string {
	return cmp.Or(value(resp, "ETag"), value(resp, "Last-Modified"))
}

func value(h *message.Head, name string) string {
	if f := h.Find(name); f != nil {
		return f.Value
	}
	return ""
}
