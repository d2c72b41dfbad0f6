package affinity

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// maxCookies bounds the cookies that are examined in one message. Chromium keeps 180 cookies for a
// domain.
const maxCookies = 200

// login describes the login to which the cookies of a request belong. It is zero if they belong to
// no login.
type login struct {
	affinity *exits.Affinity
	// names has the names of the request's cookies that belong to a login.
	names []string
}

// findLogin returns the login to which the cookies of req belong. It prefers a cookie that only one
// login has received, because many sites also give every login a cookie such as logged_in=yes. The
// login page is often on a host of its own, so a cookie counts for its whole registered domain.
func (s *Stage) findLogin(req *pipeline.Request) (found login) {
	now := req.Record.Arrived
	if s.cookies.isEmpty(now) || req.Find("Cookie") == nil {
		return found
	}

	domain, best := message.RegisteredDomain(req.SiteHost), unknown
	for name, value := range cookies(&req.Head, "Cookie") {
		a, quality := s.cookies.get(s.cookies.key(req.From, domain, name, value), now)
		if quality > unknown {
			found.names = append(found.names, name)
		}
		if quality > best {
			found.affinity = a
			best = quality
		}
	}
	return found
}

// addCookies binds the cookies that resp sets to the affinity a, except the cookies of load
// balancers and CDNs. If only is not nil, it binds only the cookies with those names.
func (s *Stage) addCookies(req *pipeline.Request, resp *message.Head, a *exits.Affinity, only []string, now time.Time) {
	domain := message.RegisteredDomain(req.SiteHost)
	for name, value := range cookies(resp, "Set-Cookie") {
		if value != "" && !isInfrastructureCookie(name) && (only == nil || slices.Contains(only, name)) {
			s.cookies.put(req.From.Principal, s.cookies.key(req.From, domain, name, value), a, now)
			s.split.addOwn(req, name, value)
		}
	}
}

// cookies yields the name and value of each cookie in the header fields named field, which is
// Cookie or Set-Cookie. It strips quotes from the values, because some clients add or remove them.
func cookies(h *message.Head, field string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		count := 0
		for i := range h.Fields {
			if !h.Fields[i].Is(field) {
				continue
			}

			pairs := h.Fields[i].Value
			if field == "Set-Cookie" { // The cookie's attributes follow the first semicolon.
				pairs, _, _ = strings.Cut(pairs, ";")
			}

			for pair := range strings.SplitSeq(pairs, ";") {
				name, value, _ := strings.Cut(pair, "=")
				count++
				if count > maxCookies || !yield(strings.TrimSpace(name), strings.Trim(value, " \t\"")) {
					return
				}
			}
		}
	}
}
