package transport

import (
	"context"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxBrowserConnections is how many HTTP/1.1 connections Chromium and Firefox open to one site.
const maxBrowserConnections = 6

// browserLimits keep a browser within its usual limit on HTTP/1.1 connections to a site. A browser
// speaks HTTP/2 with the gateway, and so asks for all parts of a page at once, even if the site has
// only HTTP/1.1. Other clients need no limit, because they would open a connection for each request
// themselves.
type browserLimits struct {
	mu    sync.Mutex
	byKey map[browserKey]*browserLimit
}

// browserKey identifies one connection of a browser together with one exit.
type browserKey struct {
	client *message.Mirror
	exit   exitKey
}

type browserLimit struct {
	// taken has an element for each slot that is in use.
	taken chan struct{}
	// users counts the requests that have a slot or wait for a slot.
	users int
}

// slot is one of the few HTTP/1.1 connections that a browser's requests may have to one site at a time.
type slot struct {
	limits *browserLimits
	key    browserKey
	limit  *browserLimit
}

// admit gives the attempt one of the browser's connection slots, if req needs a slot. It blocks
// until a slot is free or ctx ends. A request for a page itself never waits, because libraries that
// imitate a browser request any number of pages at once.
func (l *browserLimits) admit(ctx context.Context, req *message.Request, a *Attempt) error {
	if a.slot != nil || req.Style == (message.Style{}) || clientOf(req) == nil {
		return nil
	}

	purpose := req.Find("Sec-Fetch-Dest")
	if purpose == nil {
		return nil
	}

	s := l.join(browserKey{req.Mirror, exitKey{a.ProxyID, a.Exit}})
	if purpose.Value == "document" && s.tryTake() || purpose.Value != "document" && s.take(ctx) {
		a.slot = s
		return nil
	}
	s.leave()
	return ctx.Err()
}

func (l *browserLimits) join(key browserKey) *slot {
	l.mu.Lock()
	defer l.mu.Unlock()

	limit := l.byKey[key]
	if limit == nil {
		limit = &browserLimit{taken: make(chan struct{}, maxBrowserConnections)}
		l.byKey[key] = limit
	}
	limit.users++
	return &slot{limits: l, key: key, limit: limit}
}

func (s *slot) leave() {
	s.limits.mu.Lock()
	defer s.limits.mu.Unlock()
	s.limit.users--
	if s.limit.users == 0 {
		delete(s.limits.byKey, s.key)
	}
}

func (s *slot) take(ctx context.Context) bool {
	select {
	case s.limit.taken <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *slot) tryTake() bool {
	select {
	case s.limit.taken <- struct{}{}:
		return true
	default:
		return false
	}
}

// releaseSlot gives back the attempt's browser connection slot, if it has one.
func (a *Attempt) releaseSlot() {
	if a.slot != nil {
		<-a.slot.limit.taken
		a.slot.leave()
		a.slot = nil
	}
}

// limitedBody is the body of a response that holds one of a browser's limited HTTP/1.1 connection
// slots until it is closed.
type limitedBody struct {
	message.Body
	attempt *Attempt
}

// Close implements message.Body. The connection is idle by the time that the next request gets the slot.
func (b limitedBody) Close() {
	b.Body.Close()
	b.attempt.releaseSlot()
}
