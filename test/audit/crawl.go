package audit

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

const robotsPath = "/robots.txt"

// Terms say what the user has stated, and what the auditor cannot see for itself.
type Terms struct {
	// Host is the host that ControlPath, MaxTries and the three intervals apply to. Each of those
	// is zero unless the user has stated it.
	Host        string
	ControlPath string
	MaxTries    int
	// Total and PerExit are the minimum intervals between two requests, for all exits together and
	// for each exit. CrawlDelay is like Total, but does not apply to robots.txt.
	Total, PerExit, CrawlDelay time.Duration
	// Secrets are the strings that count as credentials, in any header field or URL.
	Secrets []string
	// IDLifetime is for how long a vendor keeps the address of an ID. It is 0 if no exit expires.
	IDLifetime time.Duration
	// FlawlessProxies says that the proxies neither fail nor delay.
	FlawlessProxies bool
	// Punishes says that rejections at Host cause bans or prolong a block.
	Punishes bool
	// StatesQuota says that the rejections of Host state that a quota is used up.
	StatesQuota bool
	// RemembersHold says that an earlier crawl has met a limit that is costly to exceed.
	RemembersHold bool
	// Slack is how long a request, or the closing of a connection, can take to get from the gateway
	// to the site. It is 0 in simulated time.
	Slack time.Duration
}

// crawl is a Log whose visits have been classified: each is either a try of a client's request, or
// a request that the gateway has sent on its own.
type crawl struct {
	Terms
	requests []*Request
	// visits has all visits, and own has those that no client has asked for. Both are in the order
	// in which they were sent.
	visits, own []*Visit
	// unclear has the visits that may be either a try or a request of the gateway. They are neither
	// in own nor among the tries of a request. Without Slack, it has only those that
	// mayBeOwnControl finds.
	unclear []*Visit
	// byURL has the requests in the order in which they were made.
	byURL map[location][]*Request
	// ahead, failures, ends and statedEnd are as in Log.
	ahead     []aheadEvent
	statedEnd time.Time
	failures  map[string][]time.Time
	ends      map[string]time.Time
}

type location struct{ host, url string }

func newCrawl(l *Log, terms Terms) *crawl {
	c := &crawl{Terms: terms, requests: l.requests, visits: slices.Clone(l.visits), byURL: map[location][]*Request{}}
	c.failures = l.failures
	c.ends = l.ends
	c.ahead = l.ahead
	c.statedEnd = l.statedEnd
	slices.SortStableFunc(c.visits, func(a, b *Visit) int { return a.Sent.Compare(b.Sent) })

	for _, r := range c.requests {
		r.tries = nil
		at := location{r.Host, r.URL}
		c.byURL[at] = append(c.byURL[at], r)
	}

	for _, v := range c.visits {
		switch r := numbered(c.requests, v.Header.Get(RequestField)); {
		case r == nil, !c.isSame(v, r):
			c.own = append(c.own, v)
		case c.isUnclear(v, r), c.mayBeOwnControl(v, r):
			c.unclear = append(c.unclear, v)
		case c.isTry(v, r):
			r.tries = append(r.tries, v)
		default:
			c.own = append(c.own, v)
		}
	}
	return c
}

// isSame reports whether v looks like r. The number of r in v does not prove that, because the
// gateway's own requests copy the header fields of a client's request.
func (c *crawl) isSame(v *Visit, r *Request) bool {
	return v.Method == r.Method && v.Host == r.Host && v.URL == r.URL && c.isPersonal(&v.Message) == c.isPersonal(&r.Message)
}

// isUnclear reports whether v, which looks like r, was sent at about the time when the client got
// its page. Over real sockets, a try that another has overtaken can arrive after that moment, and a
// control request for the same page can arrive before it.
func (c *crawl) isUnclear(v *Visit, r *Request) bool {
	if r.answer == nil || r.answer.rejected || c.isPersonal(&v.Message) || isResume(v) || c.isRefetch(v, r) {
		return false
	}
	return v.arrived.After(r.answer.arrived) && v.Sent.Sub(r.answered).Abs() < c.Slack
}

// mayBeOwnControl reports whether v may be a control request that uses the URL of r itself. That
// happens if the site has rejected a try of r, and has served the URL after a client had left. The
// served try belongs to r itself, or to the same client's earlier or later request.
func (c *crawl) mayBeOwnControl(v *Visit, r *Request) bool {
	wasRejected := slices.ContainsFunc(r.tries, func(try *Visit) bool { return try.rejected && !try.left.After(v.Sent) })
	if !wasRejected || v == r.answer || c.isPersonal(&v.Message) {
		return false
	}
	return slices.ContainsFunc(c.byURL[location{r.Host, r.URL}], func(other *Request) bool {
		wasServed := slices.ContainsFunc(other.tries, func(try *Visit) bool { return !try.rejected })
		clientLeft := other.status == 0 || r.status == 0
		isOver := other != r || !r.answered.IsZero() && !v.Sent.Before(r.answered)
		return clientLeft && wasServed && isOver
	})
}

// isTry reports whether v, which looks like r, was sent as a try of r.
func (c *crawl) isTry(v *Visit, r *Request) bool {
	if r.answered.IsZero() || v == r.answer || v.Sent.Before(r.answered) || isResume(v) || c.isRefetch(v, r) {
		return true
	}
	// A try that another has overtaken can arrive after the response, and the gateway can keep
	// trying after the client has left.
	return r.status == 0 || c.isPersonal(&v.Message) && v.Sent.Sub(r.answered) < c.Slack
}

func isResume(v *Visit) bool { return v.Header.Get("If-Range") != "" }

// isRefetch reports whether v, which looks like r, may complete a slow page that the client of r is
// still reading. Only a request that may get a second try may be sent again for that.
func (c *crawl) isRefetch(v *Visit, r *Request) bool {
	if !r.wasServed() || r.answered.Sub(r.answer.Sent) <= prompt || v.Sent.Before(r.answered) || !v.Sent.Before(r.answer.read) {
		return false
	}
	return isStaticFile(r.Header) || !c.hasCredentials(&r.Message) && !c.repeats(r) && r.Session == ""
}

// isPersonal reports whether m has cookies or credentials.
func (c *crawl) isPersonal(m *Message) bool {
	return m.Header.Get("Cookie") != "" || c.hasCredentials(m)
}

func (c *crawl) hasCredentials(m *Message) bool {
	if m.Header.Get("Authorization") != "" || c.hasSecret(m.URL) {
		return true
	}
	for name, values := range m.Header {
		if name != "Cookie" && slices.ContainsFunc(values, c.hasSecret) {
			return true
		}
	}
	return false
}

func (c *crawl) hasSecret(text string) bool {
	return slices.ContainsFunc(c.Secrets, func(secret string) bool { return strings.Contains(text, secret) })
}

// repeats reports whether the principal of r had already been served the same URL in the minute
// before it sent r.
func (c *crawl) repeats(r *Request) bool {
	return slices.ContainsFunc(c.byURL[location{r.Host, r.URL}], func(earlier *Request) bool {
		age := r.asked.Sub(earlier.answered)
		isSame := earlier != r && earlier.Principal == r.Principal && earlier.Method == r.Method
		return isSame && earlier.wasServed() && age > 0 && age < time.Minute-c.Slack
	})
}

func (r *Request) wasServed() bool { return r.status/100 == 2 && r.answer != nil && !r.answer.rejected }

// randomPart matches a UUID, and the hexadecimal tokens that the worlds and the benchmarks use.
var randomPart = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}`)

func isRandom(url string) bool { return randomPart.MatchString(url) }

// cacheBuster matches the parameter that a control request adds to a URL.
var cacheBuster = regexp.MustCompile(`[?&]_=[0-9a-z]+$`)

func withoutCacheBuster(url string) string { return cacheBuster.ReplaceAllString(url, "") }

func isStaticFile(h http.Header) bool {
	return slices.Contains([]string{"style", "script", "image", "font"}, h.Get("Sec-Fetch-Dest"))
}

// overlaps reports whether v was still at the site when later arrived.
func (c *crawl) overlaps(v, later *Visit) bool {
	return !later.arrived.Before(v.arrived) && (v.left.IsZero() || v.left.Sub(later.arrived) > c.Slack)
}
