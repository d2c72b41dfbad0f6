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

// NoteRedirect sets o.RedirectsToItself from the head of the site's response.
func (o *Outcome) NoteRedirect(resp *message.Head) {
	if !isRedirect(resp.Status) {
		return
	}
	if location := resp.Find("Location"); location != nil {
		o.RedirectsToItself = leadsBack(o.URL, location.Value)
	}
}

// isSentBack reports whether the client must repeat its request in order to get the page. A POST
// is different: its redirect says that it has worked, and the GET that follows is another request.
func (o *Outcome) isSentBack() bool {
	return o.RedirectsToItself && o.Method == http.MethodGet && !site.IsOwnRule(o.Rule)
}

// leadsBack reports whether a client that follows location would ask for the URL from again. from
// is a result of URLOf.
func leadsBack(from, location string) bool {
	base, err := parseVerbatim(from)
	if err != nil {
		return false
	}
	reference, err := parseVerbatim(escape(location))
	if err != nil {
		return false
	}

	return partsOf(base) == partsOf(base.ResolveReference(reference))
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
		path:     strings.TrimPrefix(u.Path, "/"), // An empty path means "/".
		query:    u.RawQuery,
		hasQuery: u.ForceQuery || u.RawQuery != "",
	}
}
