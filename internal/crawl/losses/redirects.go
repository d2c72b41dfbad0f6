package losses

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// isRedirect is false for 304, which confirms a page that the client already has.
func isRedirect(status int) bool { return status/100 == 3 && status != http.StatusNotModified }

// NoteRedirect sets o.RedirectsToItself and o.RedirectsTo from the head of the site's response.
func (o *Outcome) NoteRedirect(resp *message.Head) {
	if !isRedirect(resp.Status) {
		return
	}
	location := resp.Find("Location")
	if location == nil {
		return
	}

	if from, to, ok := resolve(o.URL, location.Value); ok {
		o.RedirectsToItself = from == to
		o.RedirectsTo = to.scheme + "://" + to.address + "/" + to.path
		if to.hasQuery && !to.namesPath(from.path) {
			o.RedirectsTo += "?" + to.query
		}
	}
}

// isSentBack reports whether the client must repeat its request in order to get the page. A POST
// is different: its redirect says that it has worked, and the GET that follows is another request.
func (o *Outcome) isSentBack() bool {
	return o.RedirectsToItself && o.Method == http.MethodGet && !site.IsOwnRule(o.Rule)
}

// resolve returns the parts of requested, which is a result of URLOf, and of the URL that a client
// asks for if it follows location.
func resolve(requested, location string) (from, to urlParts, ok bool) {
	base, err := parseVerbatim(requested)
	if err != nil {
		return from, to, false
	}
	reference, err := parseVerbatim(escape(location))
	if err != nil {
		return from, to, false
	}

	return partsOf(base), partsOf(base.ResolveReference(reference)), true
}

// parseVerbatim parses a URL without decoding or encoding any of it. A site can redirect /%7Ea to
// /~a, which is another URL for the Ledger, so that its page would not clear a loss of the first.
func parseVerbatim(text string) (*url.URL, error) {
	return url.Parse(strings.ReplaceAll(text, "%", "%25"))
}

// urlParts has what a request says of its URL, which leaves out the fragment and the credentials.
type urlParts struct {
	scheme   string
	address  string
	path     string
	query    string
	hasQuery bool
}

func partsOf(u *url.URL) urlParts {
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	host := strings.TrimSuffix(strings.ToLower(u.Host), ":") // An empty port means the default.

	return urlParts{
		scheme:   u.Scheme,
		address:  strings.TrimSuffix(host, defaultPort),
		path:     strings.TrimPrefix(u.Path, "/"),            // An empty path means "/".
		query:    strings.ReplaceAll(u.RawQuery, "%25", "%"), // This undoes parseVerbatim.
		hasQuery: u.ForceQuery || u.RawQuery != "",
	}
}

// namesPath reports whether the query contains path, which lacks its first slash.
func (u urlParts) namesPath(path string) bool {
	decoded, _ := url.PathUnescape(u.query)
	return path != "" && strings.Contains(decoded, "/"+path)
}
