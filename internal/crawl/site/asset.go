package site

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

var assetTypes = []string{
	"image/", "font/", "audio/", "video/", "text/css", "text/javascript",
	"application/javascript", "application/x-javascript",
}

// Static reports whether the response to a request for path is from a cache, or is a part of a page
// such as an image or a script. Many sites serve such responses even to an address that they have
// banned.
func Static(path string, response *message.Head) bool {
	if FromCache(response) || strings.HasPrefix(path, "/favicon.") || strings.HasPrefix(path, "/robots.txt") {
		return true
	}
	kind := response.Find("Content-Type")
	return kind != nil && slices.ContainsFunc(assetTypes, func(prefix string) bool {
		return strings.HasPrefix(kind.Value, prefix)
	})
}
