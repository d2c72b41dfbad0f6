package affinity

import (
	"hash/maphash"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	// followTime is how long the target of a redirect keeps its exit if no request follows. Scrapy
	// queues that request behind others, so with a delay it can come minutes later.
	followTime = 5 * time.Minute
	// repeatTime is how long a target keeps its exit after its first request, for a retry or for
	// further ranges of a file. It is short, so that a popular target rotates like any other URL.
	repeatTime = 10 * time.Second
)

// origin is where a redirect has come from.
type origin struct {
	exit exits.Ref
	// login is nil unless the redirect belongs to a login, and then takes precedence over exit.
	login *exits.Affinity
}

// affinity returns the Affinity of a request that has arrived at the time now.
func (o origin) affinity(now time.Time) *exits.Affinity {
	if o.login != nil {
		return o.login
	}
	return o.exit.Affinity(now.Add(exitWait))
}

// target is a URL to which a redirect has led. It is safe for concurrent use.
type target struct {
	from origin
	// followBy is the end of followTime.
	followBy time.Time

	mu sync.Mutex
	// awaited says that no request has followed the last redirect yet.
	awaited bool
	// repeatBy is the end of repeatTime. It is zero before the first request.
	repeatBy time.Time
	// affinity is that of the last request which has followed a redirect.
	affinity *exits.Affinity
}

// request notes a request for the target. It returns nil if that request may use any exit.
func (t *target) request(now time.Time) *exits.Affinity {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case t.awaited && now.Before(t.followBy):
		t.awaited = false
		t.affinity = t.from.affinity(now)
		if t.repeatBy.IsZero() {
			t.repeatBy = now.Add(repeatTime)
		}
		return t.affinity
	case now.Before(t.repeatBy):
		return t.affinity
	}
	return nil
}

// awaitAgain keeps the exit for one more request, without extending either of the target's times.
func (t *target) awaitAgain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaited = true
}

// redirects remembers through which exit each recent redirect has come. It is safe for concurrent use.
type redirects struct {
	targets *table[*target]
}

func newRedirects(limit int) redirects {
	return redirects{targets: newTable[*target](limit, followTime+repeatTime, fromCreation)}
}

// follow returns the Affinity of req if a redirect has led to its URL, and otherwise nil.
func (r redirects) follow(req *pipeline.Request) *exits.Affinity {
	now := req.Record.Arrived
	if r.targets.isEmpty(now) {
		return nil
	}

	t, _ := r.targets.get(r.key(req.From, req.SiteHost, req.Path), now)
	if t == nil {
		return nil
	}
	return t.request(now)
}

// add remembers that req was redirected to location. hasFollowed says that an earlier redirect has
// kept req on its exit.
func (r redirects) add(req *pipeline.Request, location string, from origin, hasFollowed bool, now time.Time) {
	host, uri, isValid := resolve(req, location)
	if !isValid {
		return
	}

	// A URL can lead back to itself, as with a check for cookies. If that restarted its times, a
	// steady demand would keep it on one exit for ever.
	k := r.key(req.From, host, uri)
	known, _ := r.targets.get(k, now)
	if hasFollowed && known != nil && known.from == from && now.Before(known.followBy) {
		known.awaitAgain()
		return
	}

	r.targets.put(req.From.Principal, k, &target{from: from, followBy: now.Add(followTime), awaited: true}, now)
}

// key returns the key of a URL. It ignores the scheme, the port and the escaping, because clients
// normalize a Location in different ways. It allocates nothing, because a single redirect makes
// every request of the next minutes call it.
func (r redirects) key(c *exits.Client, host, uri string) key {
	var hash maphash.Hash
	hash.SetSeed(r.targets.salt)
	maphash.WriteComparable(&hash, [...]string{c.Principal, c.Selector, host})

	for rest := strings.TrimSuffix(uri, "?"); rest != ""; {
		next, length := rest[0], 1
		if startsWithEscape(rest) {
			value, _ := strconv.ParseUint(rest[1:escapeLength], 16, 8) // Those are two hexadecimal digits.
			next, length = byte(value), escapeLength
		}
		_ = hash.WriteByte(next) // Writing to a hash never fails.
		rest = rest[length:]
	}
	return key(hash.Sum64())
}

// resolve returns the host, and the path with the query, to which the Location of the response to
// req leads.
func resolve(req *pipeline.Request, location string) (host, uri string, isValid bool) {
	to, err := url.Parse(escapeStrayPercents(location))
	if err != nil {
		return "", "", false
	}

	host = req.SiteHost
	if to.Host != "" {
		host = message.CanonicalHost(to.Hostname())
	}
	path, query, _ := strings.Cut(req.Path, "?")
	return host, (&url.URL{Path: unescape(path), RawQuery: query}).ResolveReference(to).RequestURI(), true
}

func unescape(text string) string {
	// PathUnescape fails only for a stray percent sign, and those have been escaped.
	plain, _ := url.PathUnescape(escapeStrayPercents(text))
	return plain
}

const escapeLength = len("%20")

func startsWithEscape(text string) bool {
	return len(text) >= escapeLength && text[0] == '%' &&
		strings.Trim(text[1:escapeLength], "0123456789abcdefABCDEF") == ""
}

// escapeStrayPercents escapes each percent sign that does not begin an escape sequence. Clients
// accept such stray signs, but net/url does not.
func escapeStrayPercents(text string) string {
	var escaped strings.Builder
	for i := range len(text) {
		escaped.WriteByte(text[i])
		if text[i] == '%' && !startsWithEscape(text[i:]) {
			escaped.WriteString("25")
		}
	}
	return escaped.String()
}
