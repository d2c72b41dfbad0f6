package affinity

import (
	"net/url"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

func (s *Stage) findRedirect(req *pipeline.Request) *exits.Affinity {
	now := req.Record.Arrived
	if s.redirects.isEmpty(now) {
		return nil
	}
	found, _ := s.redirects.get(s.urlKey(req.From, req.SiteHost, req.Path), now)
	return found
}

func (s *Stage) addRedirect(req *pipeline.Request, location string, a *exits.Affinity, now time.Time) {
	to, err := url.Parse(escapeStrayPercents(location))
	if err != nil {
		return
	}

	path, query, _ := strings.Cut(req.Path, "?")
	host := req.SiteHost
	if to.Host != "" {
		host = message.CanonicalHost(to.Hostname())
	}
	resolved := (&url.URL{Path: unescape(path), RawQuery: query}).ResolveReference(to)
	s.redirects.put(req.From.Principal, s.urlKey(req.From, host, resolved.RequestURI()), a, now)
}

// urlKey returns the key of a URL in the table of redirects. It ignores the scheme, the port and
// the escaping, because clients normalize a Location in different ways.
func (s *Stage) urlKey(c *exits.Client, host, target string) key {
	return s.redirects.key(c, host, unescape(strings.TrimSuffix(target, "?")), "")
}

func unescape(text string) string {
	// PathUnescape fails only for a stray percent sign, and those have been escaped.
	plain, _ := url.PathUnescape(escapeStrayPercents(text))
	return plain
}

// escapeStrayPercents escapes each percent sign that does not begin an escape sequence. Clients
// accept such stray signs, but net/url does not.
func escapeStrayPercents(text string) string {
	parts := strings.Split(text, "%")
	for i, part := range parts[1:] {
		if len(part) < 2 || strings.Trim(part[:2], "0123456789abcdefABCDEF") != "" {
			parts[i+1] = "25" + part
		}
	}
	return strings.Join(parts, "%")
}
