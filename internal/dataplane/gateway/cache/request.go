package cache

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

// digest stands for a text of any length, so that the cache keeps no URL and no cookie.
type digest [sha256.Size]byte

// key is equal for the requests that may share a response, apart from what its Vary field asks for.
type key struct {
	principal string
	url       digest
	// origin is zero for a request without that field. S3 and others send their CORS fields and Vary
	// only if a request has it, and a browser refuses a script with crossorigin that lacks them.
	origin digest
}

func (k key) withoutOrigin() key { return key{principal: k.principal, url: k.url} }

// keyOf includes all that selects exits, because a site can send each country its own file without
// saying so. allowed is the token's filter.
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

// variantOf is equal for requests that agree in the fields with those names.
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

// needsSite reports whether only the site can respond to a request with that field.
func needsSite(f message.Field) bool {
	switch {
	case f.Is("Cookie"), f.Is("Referer"):
		// Browsers send both with a site's own scripts, so the response decides.
		return false
	case f.Is("Cache-Control"):
		return !strings.EqualFold(f.Value, "no-cache")
	}
	isConditional := strings.HasPrefix(strings.ToLower(f.Name), "if-")
	return isConditional || f.Is("Range") || f.Is("Upgrade") || f.Is("Authorization") || ownership.IsPersonal(f)
}

// mayChangeURL reports whether a request with that method outdates what is stored for its URL.
func mayChangeURL(method string) bool {
	return method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}
