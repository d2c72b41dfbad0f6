package site

import (
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Format is the type of a response that is checked for expected texts.
type Format uint8

// These are the formats. Only an expected text with a path prefix applies to those after HTML.
const (
	// Unchecked is for any other response.
	Unchecked Format = iota
	HTML
	JSON
	PlainText
	// Empty is for a 204, and for an empty body that is not called HTML.
	Empty
	// Formats is the number of these values.
	Formats
)

// FormatOf returns the format of the response to req, as far as its head shows. A body without a type
// and a length counts as Empty, although it may turn out not to be.
func FormatOf(req *message.Request, response *message.Head) Format {
	asksForPage := req.Method != http.MethodHead &&
		req.Method != http.MethodOptions && !hasPathPrefix(req.Path, "/robots.txt")
	succeeded := response.Status == http.StatusOK || response.Status == http.StatusAccepted
	switch {
	case !asksForPage:
		return Unchecked
	case succeeded && IsHTML(response):
		return HTML
	case isSubresource(req):
		return Unchecked
	case response.Status == http.StatusNoContent:
		return Empty
	case !succeeded:
		return Unchecked
	}
	return formatOfData(response)
}

func formatOfData(response *message.Head) Format {
	mediaType, _, _ := strings.Cut(strings.ToLower(valueOf(response, "Content-Type")), ";")
	mediaType = strings.TrimSpace(mediaType)
	isJSON := strings.HasSuffix(mediaType, "/json") ||
		strings.HasSuffix(mediaType, "+json") && !strings.Contains(mediaType, "stream")
	isText := mediaType == "text/plain"
	switch {
	case mediaType == "" && response.Length <= 0, (isJSON || isText) && response.Length == 0:
		return Empty
	case isJSON:
		return JSON
	case isText:
		return PlainText
	}
	return Unchecked
}

// isSubresource reports whether a browser has sent req for a part of a page. A script's call to the
// page's own site is none, because it fetches the data that a crawler is after.
func isSubresource(req *message.Request) bool {
	return req.IsPartOfPage() && (req.Find("Sec-Fetch-Dest").Value != "empty" || req.IsThirdParty())
}
