package cache

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// digest is a hash that stands for a text of any length, so that the cache keeps no URL and no
// cookie.
type digest [sha256.Size]byte

// key is the cache key. Requests with equal keys may share a response, provided that they also
// agree in the fields that its Vary field names.
type key struct {
	principal string
	url       digest
	// origin is the digest of the Origin field, or zero for a request without that field. S3 and
	// other servers send their CORS fields and Vary only if a request has Origin, and a browser
	// refuses a script with the attribute crossorigin if the CORS fields are missing.
	origin digest
}

func (k key) withoutOrigin() key { return key{principal: k.principal, url: k.url} }

// keyOf returns the cache key of req. The key includes everything that selects exits, because a
// site can send each country its own file without saying so. allowed is the filter of the client's
// token.
func keyOf(req *pipeline.Request, allowed gatewayapi.Filter) key {
	barred := slices.Compact(slices.Sorted(slices.Values(req.Barred)))
	target := []string{req.Address, req.ServerName, req.Authority, req.Path}
	text := fmt.Appendf(nil, "%q %q %q %q %q %q",
		req.From.Selector, allowed.Namespaces, allowed.Selector, barred, target, valuesOf(&req.Head, "Host"))
	k := key{principal: req.From.Principal, url: sha256.Sum256(text)}
	if origin := valuesOf(&req.Head, "Origin"); origin != nil {
		k.origin = sha256.Sum256(fmt.Appendf(text[:0], "%q", origin))
	}
	return k
}

// variantOf returns a digest that is equal for requests which agree in the header fields with those
// names.
func variantOf(req *message.Head, names []string) digest {
	var text []byte
	for _, name := range names {
		text = fmt.Appendf(text, "%q", valuesOf(req, name))
	}
	return sha256.Sum256(text)
}

func valuesOf(h *message.Head, name string) (values []string) {
	for i := range h.Fields {
		if h.Fields[i].Is(name) {
			values = append(values, h.Fields[i].Value)
		}
	}
	return values
}

// mayUseCache reports whether req is a browser's ordinary request for a script, a style or a font.
func mayUseCache(req *pipeline.Request) bool {
	destination := req.Find("Sec-Fetch-Dest")
	if destination == nil || req.Method != http.MethodGet || req.Length != 0 {
		return false
	}
	return slices.Contains([]string{"script", "style", "font"}, destination.Value) &&
		!slices.ContainsFunc(req.Fields, needsSite)
}

// needsSite reports whether a request with the header field f must go to the site, and cannot be
// served from the cache.
func needsSite(f message.Field) bool {
	switch {
	case f.Is("Cookie"), f.Is("Referer"):
		// Browsers send both fields when they request a site's own scripts, so the response decides
		// whether it can be shared.
		return false
	case f.Is("Cache-Control"):
		return !strings.EqualFold(f.Value, "no-cache")
	}
	isConditional := strings.HasPrefix(strings.ToLower(f.Name), "if-")
	return isConditional || f.Is("Range") || f.Is("Upgrade") || f.Is("Authorization") || ownership.IsPersonal(f)
}

// mayChangeURL reports whether a request with that method invalidates the responses that are stored
// for its URL.
func mayChangeURL(method string) bool {
	return method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}
